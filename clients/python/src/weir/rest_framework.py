"""Throttles for Django REST Framework. The setting `WEIR` names the nodes."""

from collections.abc import Iterable
from traceback import walk_tb
from typing import Any, NoReturn

from rest_framework.exceptions import APIException, Throttled
from rest_framework.settings import api_settings
from rest_framework.throttling import BaseThrottle

from ._django import Count, Limit, OfRequest, client_address
from ._guard import Denial, OnFailure
from ._tokens import Taken
from ._usage import Descriptors, Limits

__all__ = ["throttle"]

_ADDRESS_REMEDY = "set NUM_PROXIES in REST_FRAMEWORK to the number of your proxies"


def throttle(
    rule: str,
    *,
    key: OfRequest[object] | None = None,
    cost: int | OfRequest[int | None] | None = None,
    limits: Limits | OfRequest[Limits | None] | None = None,
    descriptors: Descriptors | OfRequest[Descriptors | None] | None = None,
    skip: OfRequest[bool] | None = None,
    count: Count = "all",
    usage: bool = False,
    origins: Iterable[str] = (),
    on_failure: OnFailure | None = None,
) -> type[BaseThrottle]:
    """Returns a throttle class. The default key is the user, or else the client's address."""
    limit = Limit(
        rule,
        _address_of,
        _ADDRESS_REMEDY,
        key=_user_or_address if key is None else key,
        cost=cost,
        limits=limits,
        descriptors=descriptors,
        skip=skip,
        count=count,
        usage=usage,
        origins=origins,
        on_failure=on_failure,
    )
    return type("WeirThrottle", (_Throttle,), {"limit": limit})


class _Throttle(BaseThrottle):  # type: ignore[misc]
    limit: Limit

    def allow_request(self, request: Any, view: Any) -> bool:
        verdict = self.limit.decide(request, may_be_undone=_has_several_throttles(view))
        if verdict is None:
            return True
        _follow(view, request, self.limit, verdict)
        if isinstance(verdict, Denial):
            # Unlike False, an error keeps later throttles from taking tokens for a denied request.
            _deny(request, view, verdict)
        return True


def _has_several_throttles(view: Any) -> bool:
    # A view without any chooses its throttles in `get_throttles`.
    return len(view.throttle_classes) != 1


def _follow(view: Any, request: Any, limit: Limit, verdict: Taken | Denial) -> None:
    """Throttles have no hook for the response, but each request has a view object of its own."""
    finalize, handle = view.finalize_response, view.handle_exception
    ending = limit.ending_of(request, verdict) if isinstance(verdict, Taken) else None
    if ending:
        ending.with_thread()  # A cancelled async view calls neither function below.
    is_finished = False

    def finish(response: Any) -> None:
        nonlocal is_finished
        if is_finished:
            return
        is_finished = True
        if ending:
            ending.after_view(response)
        if response is not None:
            limit.add_headers(request, response, verdict)

    def finalize_response(*args: object, **kwargs: object) -> Any:
        response = None
        try:
            response = finalize(*args, **kwargs)
        finally:
            finish(response)
        return response

    def handle_exception(error: Exception) -> Any:
        nonlocal ending
        if isinstance(verdict, Taken) and _is_from_throttles(error):
            verdict.is_undone = True
            ending = ending or limit.ending_of(request, verdict)
        try:
            return handle(error)
        except BaseException:
            finish(None)
            raise

    view.finalize_response, view.handle_exception = finalize_response, handle_exception


def _is_from_throttles(error: Exception) -> bool:
    """Its type does not say that: a handler can raise `Throttled` after its work."""
    frames = walk_tb(error.__traceback__)
    return any(frame.f_code.co_name == "check_throttles" for frame, _ in frames)


def _deny(request: Any, view: Any, denial: Denial) -> NoReturn:
    if denial.status == Throttled.status_code:
        seconds = denial.headers.get("retry-after")
        view.throttled(request, int(seconds) if seconds else None)
    error = APIException(denial.detail, denial.code)
    error.status_code = denial.status.value
    raise error


def _address_of(request: Any) -> str | None:
    # Without NUM_PROXIES, `get_ident` believes any X-Forwarded-For that a client invents.
    if api_settings.NUM_PROXIES is None:
        return client_address(request)
    return BaseThrottle().get_ident(request) or None


def _user_or_address(request: Any) -> object:
    user = request.user
    return user.pk if user is not None and user.is_authenticated else _address_of(request) or ""

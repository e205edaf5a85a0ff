import jakarta.servlet.Filter;
import java.time.ZonedDateTime;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicInteger;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.web.bind.annotation.*;
import org.springframework.web.servlet.ModelAndView;

enum Plan { FREE, TEAM }

record Customer(String id, Plan plan, ZonedDateTime since) {
    static Customer of(String id, String plan, String since) {
        return new Customer(id, plan == null ? null : Plan.valueOf(plan), since == null ? null : ZonedDateTime.parse(since));
    }
}

@SpringBootApplication
@RestController
@CrossOrigin("https://app.example.test")
public class Application {
    private final AtomicInteger runs = new AtomicInteger();

    public static void main(String[] arguments) {
        SpringApplication.run(Application.class, arguments);
    }

    /** In the place of a database, the test describes the customer in the query. */
    @Bean
    Filter authenticate() {
        return (request, response, chain) -> {
            var id = request.getParameter("id");
            if (id != null)
                request.setAttribute("customer", Customer.of(id, request.getParameter("plan"), request.getParameter("since")));
            chain.doFilter(request, response);
        };
    }

    @GetMapping("/runs")
    int runs() {
        return runs.get();
    }

    @RequestMapping(path = "/api/hello", method = {RequestMethod.GET, RequestMethod.OPTIONS})
    String hello() {
        runs.incrementAndGet();
        return "hello";
    }

    @GetMapping("/api/async")
    Callable<String> async() {
        return this::hello;
    }

    @GetMapping("/api/forward")
    ModelAndView forward() {
        return new ModelAndView("forward:/api/hello");
    }

    @GetMapping("/api/throw")
    String fail() {
        throw new UnsupportedOperationException();
    }
}

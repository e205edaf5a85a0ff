apiVersion: v2
name: shop
description: An autoscaled application with Weir as its sidecar.
version: 1.0.0
dependencies:
  # In a copy of this folder, correct the path.
  - { name: weir, version: ">=0.0.0", repository: "file://../chart" }

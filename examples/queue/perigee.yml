# Settings for perigee dev.
autoscale:
  prometheus: {url: "http://127.0.0.1:9090"}

services:
  app:
    deploy: {mode: replicated-job}

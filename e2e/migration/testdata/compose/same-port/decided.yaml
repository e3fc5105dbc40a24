services:
  app:
    ports: !override ["8088:80"]

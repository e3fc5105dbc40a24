# yaml-language-server: $schema=../../docs/job-file.schema.json
# nginx, with the only fixed port. It reloads when the app's instances change.
job: shop/front
kind: service
image: nginx:1.27
variables:
  port: {type: int, required: true, description: the port for visitors}
ports: {http: {host: "${port}"}}
files:
  /etc/nginx/conf.d/app.conf:
    endpoints: {service: "shop/${stage}/app", port: http, template: nginx}
    on_change: SIGHUP
  /etc/nginx/conf.d/default.conf: |
    server {
        listen ${port};
        keepalive_timeout 0;  # a reload closes idle connections, even if a request is on its way
        location / {
            proxy_pass http://shop_${stage}_app_http;
            proxy_set_header Host $host;
        }
    }
health: {tcp: {port: http}, interval: 1s}
resources: {cpus: 0.1, memory: 128MiB}
stages:
  devel: {variables: {port: 31081}}
  prod: {variables: {port: 31080}}

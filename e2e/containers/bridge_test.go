package containers

import (
	"fmt"
	"maps"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
)

// pushBareNginx returns the beginning of a service with nginx and one server. Its image has no shell and no users.
func (w *containerWorld) pushBareNginx(server string) string {
	if w.agent.Docker == nil && w.agent.CNI == nil {
		w.Skip("a CNI network needs real Mesos")
	}
	const nginx = "/usr/sbin/nginx"
	image := program.ImageWithCommands(w, "/usr/bin/printenv", nginx)
	delete(image.Files, "/etc/passwd")
	image.Command, image.User, image.StopSignal = []string{"." + nginx, "-c", "/nginx.conf"}, "101", "3"
	links := map[string]string{"/var/lib/nginx": "/tmp", "/var/log/nginx/access.log": "/dev/stdout",
		"/var/log/nginx/error.log": "/dev/stderr"}
	return w.push(api.KindService, image, links) + fmt.Sprintf("files: {/nginx.conf: {template: true, content: %q}}\n",
		"daemon off; pid /tmp/pid; events {} http { server { "+server+" } }")
}

func numericUserOnPort80(w *containerWorld) {
	job := w.deployApp(w.pushBareNginx("listen $(PORT_HTTP); if ($host = shop.test) { return 200; } return 404;") + `
ports: {http: 80}
read_only_root: true
health: {http: {port: http, path: /up, headers: {Host: shop.test}}}
stop: {http: {port: http, path: /quit}}
`)
	require.Regexp(w, fmt.Sprintf(`^[0-9a-f-]+\n80\n%d\n$`, w.AllTasks(job)[0].Ports["http"]),
		w.Must("exec", job+"/0", "--", "printenv", "HOSTNAME", "PORT", "PERIGEE_HOST_PORT_HTTP"))
	task := w.stopApp()
	require.Regexp(w, `^stopped: exited with status 0 \S+ after SIGQUIT$`, task.Message)
	require.Regexp(w, `(?s)"GET /up HTTP/1.1" 200.*"POST /quit `, w.Must("logs", task.ID))
}

func listensOnLoopback(w *containerWorld) {
	const advice = "the program listens only on 127.0.0.1:80, inside its container: make it listen on 0.0.0.0:80"
	text := w.pushBareNginx("listen 127.0.0.1:80; return 200;") + "ports: {http: 80}\n"
	w.Must("deploy", "--detach", w.JobFile("checked", text+"health: {http: {port: http}, startup: 5s}"))
	job := w.deployApp(text + "ready: {after: 0s}")
	w.Await(job, "the port is reported", func() bool {
		return strings.Contains(w.Must("explain", job), "is running, but port http (tcp) is unreachable: "+advice)
	})
	require.Contains(w, w.Must("status", job), "  port http (tcp) is unreachable")
	require.Contains(w, w.AwaitFailure(w.JobName("checked")).Message, ":80/healthz: connection refused: "+advice)
}

func socketsOfEarlierRuns(w *containerWorld) {
	if w.agent.Docker == nil && w.agent.CNI == nil {
		w.Skip("a CNI network needs real Mesos")
	}
	image := w.tools()
	maps.Copy(image.Programs, program.Busybox(w))
	job := w.deployApp(w.push(api.KindBatch, image, nil) + `
network: bridge
parameters: {serve: {default: "false"}}
command: |
  ! busybox grep :1F90 /proc/net/tcp || exit
  if $PARAM_SERVE; then busybox httpd -p 127.0.0.1:8080 -h / && echo x | busybox nc 127.0.0.1 8080; fi
`)
	e2e.RunsOfOneContainer(w.World, job)
	for range 2 {
		require.Contains(w, w.Must("run", job, "-p", "serve=true", "--logs"), "400 Bad Request")
	}
}

package routing

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// strictShop responds with the Host header of each request, or with 400 if that is not a host name. Django, Tomcat and
// Spring are as strict.
const strictShop = `
job: JOB
kind: service
ports: [http]
command: |
  exec /usr/bin/python3 -c '
  import http.server, os, re
  class Handler(http.server.BaseHTTPRequestHandler):
      protocol_version = "HTTP/1.1"
      def do_GET(self):
          host = self.headers.get("Host", "")
          self.send_response(200 if re.fullmatch("[A-Za-z0-9.-]+(:[0-9]+)?", host) else 400)
          self.send_header("Content-Length", str(len(host)))
          self.end_headers()
          self.wfile.write(host.encode())
  http.server.ThreadingHTTPServer(("", int(os.environ["PORT_HTTP"])), Handler).serve_forever()'
health: {http: {port: http}, interval: 500ms}
resources: {cpus: 0.05, memory: 48MiB}
`

// routingSection returns the text below a heading of docs/users/routing.md.
func routingSection(w *e2e.World, heading string) string {
	w.Helper()
	doc, err := os.ReadFile("../../docs/users/routing.md")
	require.NoError(w, err)
	_, section, found := strings.Cut(string(doc), "\n## "+heading+"\n")
	require.True(w, found, heading)
	section, _, _ = strings.Cut(section, "\n## ")
	return section
}

// routingConfig returns a configuration on docs/users/routing.md, the n-th block of a language below a heading, with
// replacements.
func routingConfig(w *e2e.World, heading, language string, n int, replace ...string) string {
	w.Helper()
	blocks := regexp.MustCompile("(?sm)^```"+language+"\n(.*?)^```$").FindAllStringSubmatch(routingSection(w, heading),
		-1)
	require.Greater(w, len(blocks), n, "%s has no such block of %s", heading, language)
	text := blocks[n][1]
	for i := 0; i < len(replace); i += 2 {
		require.Contains(w, text, replace[i])
		text = strings.ReplaceAll(text, replace[i], replace[i+1])
	}
	return text
}

// awaitHost waits until a router passes requests on, and checks the host that the service sees.
func awaitHost(w *e2e.World, url string) {
	w.Helper()
	request, err := http.NewRequestWithContext(w.Ctx, http.MethodGet, url, nil)
	require.NoError(w, err)
	request.Host = "shop.example.com"
	output := "nothing"
	require.Eventually(w, func() bool {
		resp, err := http.DefaultClient.Do(request)
		if err != nil {
			output = err.Error()
			return false
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		output = fmt.Sprintf("%s: %s", resp.Status, text)
		return err == nil && resp.StatusCode != http.StatusNotFound && resp.StatusCode < http.StatusInternalServerError
	}, e2e.Timeout, 20*time.Millisecond, "%s answers", url)
	require.Equal(w, "200 OK: shop.example.com", output)
}

// startRouter starts a router, which ends with the test.
func startRouter(w *e2e.World, dir, path string, args ...string) {
	w.Helper()
	p, err := program.StartDetached(dir, filepath.Base(path), exec.Command(path, args...))
	require.NoError(w, err)
	w.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), e2e.Timeout)
		defer cancel()
		require.NoError(w, p.End(ctx, syscall.SIGTERM))
		if w.Failed() {
			w.Logf("%s wrote:\n%s%s", path, p.Stdout, p.Stderr)
		}
	})
}

// nginxServer returns the documented server for a job, whose instances are in upstreams.conf.
func nginxServer(w *e2e.World, job, listen string) string {
	w.Helper()
	return "include upstreams.conf;\n" + routingConfig(w, "nginx", "nginx", 0, "listen 80;", "listen "+listen+";",
		"web_prod_shop_http", e2e.Backend(job))
}

// deployStrictShop deploys strictShop.
func deployStrictShop(t *testing.T) (w *e2e.World, job string) {
	w = e2e.Begin(t)
	job = w.JobName("shop")
	w.Must("deploy", w.JobFile("shop", strictShop))
	return w, job
}

func TestDocs_Nginx(t *testing.T) {
	nginxProgram := testenv.Program(t, "nginx")
	w, job := deployStrictShop(t)
	dir, at := t.TempDir(), testport.Address(w)
	w.Must("endpoint", "list", job, "--template", "nginx", "--file", filepath.Join(dir, "upstreams.conf"))
	config := filepath.Join(dir, "nginx.conf")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, e2e.NginxConfig, dir, nginxServer(w, job, at)), 0o644))
	startRouter(w, dir, nginxProgram, "-p", dir, "-e", "stderr", "-c", config)
	awaitHost(w, "http://"+at)
}

// There is no package of Envoy, so this checks only that Envoy's published messages accept the configuration, and the
// endpoints that it refers to.
func TestDocs_Envoy(t *testing.T) {
	w, job := deployStrictShop(t)
	dir := t.TempDir()
	w.Must("endpoint", "list", job, "--port", "http", "--template", "envoy",
		"--file", filepath.Join(dir, "{team}_{stage}_{name}_{port}.json"))
	endpoints, config := filepath.Join(dir, e2e.Backend(job)+".json"), filepath.Join(dir, "envoy.yaml")
	text := routingConfig(w, "Envoy", "yaml", 0, "/var/lib/envoy/web_prod_shop_http.json", endpoints)
	require.NoError(t, os.WriteFile(config, []byte(text), 0o644))
	check := e2e.BoundedCommand(t, "go", "run", "-trimpath", ".", config, endpoints)
	check.Dir = "../envoy"
	out, err := check.CombinedOutput()
	require.NoError(t, err, string(out))
}

// startTraefik starts Traefik with the documented configuration, and returns its URL. replace changes the routers.
func startTraefik(w *e2e.World, job string, replace ...string) string {
	w.Helper()
	traefik := testenv.Program(w, "traefik")
	dir, at := w.TempDir(), testport.Address(w)
	routers, config := filepath.Join(dir, "routers.yaml"), filepath.Join(dir, "traefik.yaml")
	static := routingConfig(w, "Traefik", "yaml", 0, "http://perigee.example.com:7300", w.URL, "web/prod/*", job,
		"/etc/traefik/routers.yaml", routers)
	static += fmt.Sprintf("entryPoints: {web: {address: %q}}\n", at)
	require.NoError(w, os.WriteFile(config, []byte(static), 0o644))
	dynamic := routingConfig(w, "Traefik", "yaml", 1, append(replace, "web_prod_shop_http", e2e.Backend(job))...)
	require.NoError(w, os.WriteFile(routers, []byte(dynamic), 0o644))
	startRouter(w, dir, traefik, "--configFile="+config)
	return "http://" + at
}

func TestDocs_Traefik(t *testing.T) {
	w, job := deployStrictShop(t)
	awaitHost(w, startTraefik(w, job))
}

// TestDocs_Prometheus finds the instances with the documented scrape configuration.
func TestDocs_Prometheus(t *testing.T) {
	promtool := testenv.Program(t, "promtool")
	w := e2e.Begin(t)
	job := w.JobName("shop")
	w.Must("deploy", w.JobFile("shop", strictShop+"metrics: {port: http}\n"))
	dir := t.TempDir()
	token, config := filepath.Join(dir, "token"), filepath.Join(dir, "prometheus.yml")
	require.NoError(t, os.WriteFile(token, []byte("pgt_any"), 0o600))
	text := routingConfig(w, "Prometheus", "yaml", 0, "http://perigee.example.com:7300", w.URL,
		"/etc/prometheus/perigee-token", token)
	require.NoError(t, os.WriteFile(config, []byte(text), 0o644))
	out,
		err := e2e.BoundedCommand(t, promtool, "check", "service-discovery", "--timeout=5s", config, "perigee").Output()
	require.NoError(t, err, string(out))
	var found []struct{ Labels map[string]string }
	require.NoError(t, json.Unmarshal(out, &found), string(out))
	require.True(t, slices.ContainsFunc(found, func(target struct{ Labels map[string]string }) bool {
		return target.Labels["job"] == job && target.Labels["team"] == w.Team &&
			target.Labels["__metrics_path__"] == "/metrics"
	}), string(out))
}

// TestDocs_DNS queries resolvers with the documented configuration for the instances of a service.
func TestDocs_DNS(t *testing.T) {
	t.Parallel()
	require.NoError(t, e2e.Shared.Open())
	dns := testport.Address(t)
	s := e2e.Shared.OwnScheduler(t, "named", "--dns-listen", dns)
	w := e2e.NewWorld(t, s.URL)
	w.Must("deploy", w.JobFile("shop", strictShop))
	serving, err := w.Endpoints(w.Ctx, w.JobName("shop"))
	require.NoError(t, err)
	require.Len(t, serving.Endpoints, 1)
	host, port, err := net.SplitHostPort(dns)
	require.NoError(t, err)
	for name, args := range map[string]func(w *e2e.World, at string) []string{
		"dnsmasq": func(w *e2e.World, at string) []string {
			line := regexp.MustCompile("`(server=/perigee/[^`]*)`").FindStringSubmatch(routingSection(w, "DNS"))
			require.NotNil(w, line)
			return []string{"--keep-in-foreground", "--conf-file=/dev/null", "--no-resolv", "--no-hosts",
				"--bind-interfaces", "--user=", "--listen-address=" + host,
				"--port=" + at, "--pid-file", "--" + strings.ReplaceAll(line[1], "10.0.0.5#8600", host+"#"+port)}
		},
		"unbound": func(w *e2e.World, at string) []string {
			config := filepath.Join(w.TempDir(), "unbound.conf")
			text := routingConfig(w, "DNS", "conf", 0, "10.0.0.5@8600", host+"@"+port)
			text += fmt.Sprintf("server:\n interface: %s@%s\n do-not-query-localhost: no\n username: \"\"\n"+
				" directory: \"\"\n chroot: \"\"\n pidfile: \"\"\n use-syslog: no\n", host, at)
			require.NoError(w, os.WriteFile(config, []byte(text), 0o644))
			return []string{"-d", "-c", config}
		},
	} {
		t.Run(name, func(t *testing.T) {
			sub := e2e.NewWorld(t, s.URL)
			at := testport.Address(sub)
			_, listen, err := net.SplitHostPort(at)
			require.NoError(t, err)
			startRouter(sub, t.TempDir(), testenv.Program(t, name), args(sub, listen)...)
			r := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, network, at)
			}}
			var found []*net.SRV
			require.Eventually(t, func() bool {
				_, found, err = r.LookupSRV(w.Ctx, "http", "tcp", "shop.test."+w.Team+".perigee.")
				return err == nil
			}, e2e.Timeout, 50*time.Millisecond, "%s finds the service: %v", name, err)
			require.Len(t, found, 1)
			require.EqualValues(t, serving.Endpoints[0].Ports["http"], found[0].Port)
		})
	}
}

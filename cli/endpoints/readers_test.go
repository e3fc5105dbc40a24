package endpoints

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/scheduler/discovery"
	"github.com/perigee-sched/perigee/scheduler/discovery/render"
)

// unresolvable returns an instance whose host does not resolve, because its name is too long for DNS.
func unresolvable(i discovery.Instance) discovery.Instance {
	i.Host = strings.Repeat("x", 64) + ".example"
	return i
}

// TestNginx checks that a real nginx accepts every generated file, even without servers, and reloads
// without an error.
func TestNginx(t *testing.T) {
	t.Parallel()
	nginx := testenv.Program(t, "nginx")
	dir := t.TempDir()
	front, config := filepath.Join(dir, "front"), filepath.Join(dir, "nginx.conf")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, `
daemon off;
pid %[1]s/pid;
error_log stderr;
events {}
http {
    access_log off;
    client_body_temp_path %[1]s/body;
    proxy_temp_path %[1]s/proxy;
    fastcgi_temp_path %[1]s/fastcgi;
    uwsgi_temp_path %[1]s/uwsgi;
    scgi_temp_path %[1]s/scgi;
    include %[1]s/perigee.conf;
    server {
        listen unix:%[2]s;
        location / { proxy_pass http://web_prod_shop_http; }
    }
}`, dir, front), 0o600))
	run := func(args ...string) *exec.Cmd {
		c := exec.Command(nginx, append([]string{"-p", dir, "-e", "stderr", "-c", config}, args...)...)
		c.Stderr = os.Stderr
		return c
	}
	keeper := &Writer{
		Template: builtin(t, "nginx"),
		File:     filepath.Join(dir, "perigee.conf"),
		Report:   func(text string) { t.Log(text) },
	}
	show := func(i ...discovery.Instance) {
		t.Helper()
		require.NoError(t, keeper.Once([]render.Service{httpService("web/prod/shop", i...)}))
		require.NoError(t, run("-t", "-q").Run(), "nginx refuses what was written")
	}
	show()
	server := run()
	require.NoError(t, server.Start())
	t.Cleanup(func() { _ = server.Process.Signal(syscall.SIGQUIT); _ = server.Wait() })
	c := awaitSocket(t, front)
	get := func() string {
		resp, err := c.Get("http://shop/")
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return resp.Status
		}
		return "served"
	}
	require.Equal(t, "502 Bad Gateway", get(), "nobody serves")
	first := startBackend(t, 0)
	show(first, unresolvable(first))
	keeper.Command, keeper.Output = fmt.Sprintf("kill -HUP %d", server.Process.Pid), os.Stderr
	require.NoError(t, keeper.runCommand(t.Context()))
	require.Eventually(t, func() bool { return get() == "served" }, 30*time.Second, 5*time.Millisecond)
}

// TestEnvoy checks the format of Envoy's EDS: one cluster per file, and only IP addresses. A cluster
// without servers must have no endpoints.
func TestEnvoy(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	k := &Writer{
		Template: builtin(t, "envoy"),
		File:     filepath.Join(dir, "{team}_{stage}_{name}_{port}.json"),
		Report:   func(string) {},
	}
	shop := testService("web/prod/shop", 0, 1)
	shop.Instances[1] = unresolvable(shop.Instances[1])
	require.NoError(t, k.Once([]render.Service{render.NewService(shop, "", 7), httpService("web/prod/api")}))
	read := func(cluster string) string {
		text, err := os.ReadFile(filepath.Join(dir, cluster+".json"))
		require.NoError(t, err)
		return string(text)
	}
	const none = `{"resources": [{"@type": "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment",
		"cluster_name": "%s", "endpoints": [{"lb_endpoints": []}]}]}`
	one := strings.Replace(none, "[]}]}",
		`[{"endpoint": {"address": {"socket_address": {"address": "127.0.0.1", "port_value": 31000}}}}]}]}`, 1)
	require.JSONEq(t, fmt.Sprintf(one, "web_prod_shop_http"), read("web_prod_shop_http"))
	require.JSONEq(t, fmt.Sprintf(none, "web_prod_shop_admin"), read("web_prod_shop_admin"))
	require.JSONEq(t, fmt.Sprintf(none, "web_prod_api_http"), read("web_prod_api_http"))

	k.File = filepath.Join(dir, "one.json")
	require.ErrorContains(t, k.Once(services("web/prod/shop", 0)), "choose one with --port")
	require.NoFileExists(t, k.File)
	require.ErrorContains(t, CheckFile("/x/{job}.json"), "there are {team}, {stage}, {name} and {port}")
}

// TestTraefik_File checks that there are only IP addresses, since Traefik responds with 502 for names that do not
// resolve.
func TestTraefik_File(t *testing.T) {
	t.Parallel()
	shop := testService("web/prod/shop", 0, 1)
	shop.Instances[1] = unresolvable(shop.Instances[1])
	text, omitted, err := builtin(t, "traefik").Render([]render.Service{render.NewService(shop, "", 7)})
	require.NoError(t, err)
	require.Contains(t, omitted, "left out the instances on xxx")
	require.JSONEq(t, `{"http": {"services": {"web_prod_shop_admin": {"loadBalancer": {"servers": []}},
		"web_prod_shop_http": {"loadBalancer": {"servers": [{"url": "http://127.0.0.1:31000"}]}}}}}`, string(text))
}

// TestPrometheus_File checks that a real Prometheus finds the targets in a file.
func TestPrometheus_File(t *testing.T) {
	t.Parallel()
	promtool := testenv.Program(t, "promtool")
	dir := t.TempDir()
	k := &Writer{Template: builtin(t, "prometheus"), File: filepath.Join(dir, "perigee.json"), Report: func(string) {}}
	shop := testService("web/prod/shop", 0, 1)
	shop.Instances[1] = unresolvable(shop.Instances[1])
	// Data of one job that Prometheus cannot represent does not hide the other targets.
	shop.Labels = map[string]string{"a.b": "dots", "a_b": "and not", "größe": "\n\"", "app.kubernetes.io/name": "x"}
	shop.Metrics.Path = "/federate?match[]=up&a=1&a=2&=3&with-hyphen=4&%ff=%fe"
	require.NoError(t, k.Once([]render.Service{render.NewService(shop, "", 7)}))
	config := filepath.Join(dir, "prometheus.yml")
	require.NoError(t,
		os.WriteFile(config,
			fmt.Appendf(nil, `scrape_configs: [{job_name: perigee, file_sd_configs: [{files: [%s]}]}]`, k.File), 0o600))
	c := exec.Command(promtool, "check", "service-discovery", "--timeout=1s", config, "perigee")
	c.Stderr = os.Stderr
	out, err := c.Output()
	require.NoError(t, err, string(out))
	var found []struct{ Labels, DiscoveredLabels map[string]string }
	require.NoError(t, json.Unmarshal(out, &found), string(out))
	instances := []string{}
	for _, target := range found { // in random order
		require.Equal(t, "/federate", target.DiscoveredLabels["__metrics_path__"])
		require.Equal(t, "1", target.DiscoveredLabels["__param_a"])
		require.Equal(t, "dots", target.DiscoveredLabels["__meta_perigee_label_a_b"])
		instances = append(instances, target.Labels["instance"])
	}
	require.ElementsMatch(t, []string{"127.0.0.1:31000", shop.Instances[1].Host + ":31001"}, instances,
		"also one whose host has no address: Prometheus says that it is down")
}

// awaitSocket waits until something listens at a socket, and returns a client for it.
func awaitSocket(t *testing.T, socket string) *http.Client {
	t.Helper()
	require.Eventually(t, func() bool {
		conn, err := net.Dial("unix", socket)
		if err == nil {
			conn.Close()
		}
		return err == nil
	}, 30*time.Second, 5*time.Millisecond)
	return unixClient(t, socket)
}

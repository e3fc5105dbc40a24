package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// DocumentedProxy returns the nginx configuration in the documentation, for a scheduler below a path.
func DocumentedProxy(t *testing.T, path, scheduler string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/operators/reverse-proxy.md")
	require.NoError(t, err)
	example := regexp.MustCompile("(?s)```nginx\n(.*?)```").FindStringSubmatch(string(page))
	require.NotNil(t, example)
	return strings.NewReplacer("/perigee/", path+"/", "10.0.0.7:7300", scheduler).Replace(example[1])
}

// StartProxy starts nginx with some locations, and returns its URL.
func StartProxy(t *testing.T, locations ...string) string {
	t.Helper()
	nginxProgram := testenv.Program(t, "nginx")
	dir, address := t.TempDir(), testport.Address(t)
	config := filepath.Join(dir, "nginx.conf")
	server := fmt.Sprintf("server { listen %s;\n%s }", address, strings.Join(locations, "\n"))
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, NginxConfig, dir, server), 0o600))
	c := BoundedCommand(t, nginxProgram, "-p", dir, "-e", "stderr", "-c", config)
	c.Stderr = os.Stderr
	require.NoError(t, c.Start())
	t.Cleanup(func() { _ = c.Process.Signal(syscall.SIGTERM); _ = c.Wait() })
	return "http://" + address
}

// NginxConfig is a configuration for documented servers. Persistent connections are disabled, because
// nginx closes them when it reloads, even if a request is on its way.
const NginxConfig = `
daemon off;
pid %[1]s/pid;
error_log stderr warn;
worker_processes 1;
events {}
http {
    access_log off;
    keepalive_timeout 0;
    client_body_temp_path %[1]s/body;
    proxy_temp_path %[1]s/proxy;
    fastcgi_temp_path %[1]s/fastcgi;
    uwsgi_temp_path %[1]s/uwsgi;
    scgi_temp_path %[1]s/scgi;
    %[2]s
}
`

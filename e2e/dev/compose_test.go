package dev

import (
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

func TestDev_RunsComposeProjectWithoutRoot(t *testing.T) {
	skipOnRealMesos(t)
	t.Parallel()
	d := newDeveloper(t)
	d.firstPort = "31000" // the default, which is safe here because all ports are fixed
	require.NoError(t, os.Chown(d.engine.Socket, 0, developerID))
	dbPort, webPort := testport.ClaimFor(t, 1).First, testport.ClaimFor(t, 1).First
	own, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", dbPort)) // the developer's own database
	require.NoError(t, err)
	defer own.Close()
	dev, w := d.startDev("--agents", "1"), e2e.NewWorld(t, "http://"+d.listen)
	w.AwaitLine(dev.Stdout, "API ")

	image := program.ImageWithCommands(t, "/bin/sh")
	image.User = ""
	maps.Copy(image.Programs, program.Busybox(t))
	ref, _ := registrytest.Start(t).Push("busybox:1", image)
	file := filepath.Join(t.TempDir(), "compose.yaml")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, `services:
  db:
    image: %[1]s
    environment: {API_TOKEN: $TOKEN}
    command: sh -c 'echo rows >/index.html; exec /bin/busybox httpd -f -p %[2]d -h /'
    healthcheck: {test: test -s /index.html, interval: 200ms}
  web:
    image: %[1]s
    environment: {DB_HOST: db, DB_PORT: %[2]d}
    command: |
      sh -ec '/bin/busybox httpd -p 80 -h /; /bin/busybox wget -O /index.html $$DB_HOST:$$DB_PORT
      exec /bin/busybox sleep 1000'
    healthcheck: {test: test -s /index.html, interval: 200ms}
    ports: ["%[3]d:80"]
`, ref, dbPort, webPort), 0o644))
	args := []string{"import", "compose", file, "--jobs", "shop/devel", "--env", "TOKEN=hunter2", "--deploy"}
	require.Contains(t, w.CLI(args...).Stderr, "\n  --accept ports --accept dns.listen\n")
	args = append(args, "--accept", "ports", "--accept", "dns.listen")
	require.Contains(t, w.CLI(args...).Stderr, "shop has no secret devel-db", "the deploy itself checks this")
	w.Must("secret", "set", "shop/devel-db", "API_TOKEN=hunter2")
	w.Must(args...)

	_, body := d.get(fmt.Sprintf("http://127.0.0.1:%d", webPort))
	require.Equal(t, "rows\n", body)
	w.AwaitLine(dev.Stdout, "another program has "+own.Addr().String())
	require.NotContains(t, d.docker("ps", "--format={{.Ports}}"), "0.0.0.0")
	require.NoError(t, dev.End(w.Ctx, syscall.SIGINT))
	require.NotContains(t, d.docker("network", "ls"), "perigee-dev")
}

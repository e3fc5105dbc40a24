package e2e

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// The application sorts before its database, so only the import's order lets it start.
const (
	composeProject = `services:
  app:
    image: ${REGISTRY}/app:1
    command: [/bin/sh, /start.sh]
    environment: {DATABASE_URL: "postgres://postgres@db:5432/postgres"}
    volumes: [./start.sh:/start.sh:ro]
    ports: ["8080:80"]
    dns: ${RESOLVER}
    healthcheck: {test: test -s /tmp/index.html, interval: 500ms}
    depends_on: {db: {condition: service_healthy}}
  db:
    image: ${REGISTRY}/postgres:1
    volumes: [data:/var/lib/postgresql/data]
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1], interval: 500ms, retries: 50}
volumes: {data: }
`
	composeApplication = `set -e
starts=$(psql "$DATABASE_URL" -qAt -c 'CREATE TABLE IF NOT EXISTS starts (n int)' -c 'INSERT INTO starts VALUES (1)' \
	-c 'SELECT count(*) FROM starts')
/bin/busybox httpd -p 80 -h /tmp
echo "$starts" >/tmp/index.html
exec /bin/busybox sleep 1000
`
)

func TestImport_ComposeApplicationReachesItsDatabase(t *testing.T) {
	requireDocker(t)
	t.Parallel()
	engine := dockertest.New(t)
	c := startCluster(t, "compose", mesostest.Options{Agents: []mesostest.AgentOptions{
		{Docker: engine, Resources: mesostest.DefaultResources + ";ports:[5432-5432,8080-8080]"},
	}})
	s, err := c.startScheduler(t.Context(), "compose", "--dns-listen", engine.IP()+":53")
	require.NoError(t, err)
	w := newWorld(t, s.url)
	w.cluster = c

	registry, db := registrytest.Start(t), program.PostgresImage(t)
	bin := filepath.Dir(testenv.InstalledPath(testenv.File(t, "/usr/lib/postgresql/*/bin/initdb")))
	app := program.ImageWithCommands(t, "/bin/sh", bin+"/psql")
	app.Env, app.User = db.Env, ""
	maps.Copy(app.Programs, program.Busybox(t))
	maps.Copy(db.Programs, program.ImageWithCommands(t, bin+"/pg_isready").Programs)
	registry.Push("app:1", app)
	registry.Push("postgres:1", db)
	dir := t.TempDir()
	for name, text := range map[string]string{
		"compose.yaml": composeProject, "start.sh": composeApplication,
		".env": "REGISTRY=" + registry.Address + "\nRESOLVER=" + engine.IP(),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}

	w.must("import", "compose", dir+"/compose.yaml", "--jobs", w.team+"/test", "--dir", dir+"/jobs")
	files, err := filepath.Glob(dir + "/jobs/*.yaml")
	require.NoError(t, err)
	w.must(append([]string{"deploy"}, files...)...)
	starts := func() string {
		address := w.addressesOf(w.job("app"), "port-80")[0]
		require.True(t, strings.HasSuffix(address, ":8080"), address)
		response, err := http.Get("http://" + address)
		require.NoError(t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return string(body)
	}
	require.Equal(t, "1\n", starts())
	for _, job := range []string{w.job("db"), w.job("app")} {
		before := len(w.tasks(job))
		w.must("restart", job+"/0")
		w.await(job, "only its new task is ready", func() bool {
			tasks := w.tasks(job)
			return len(tasks) > before && tasks[len(tasks)-1].Ready && !tasks[before-1].Ready
		})
	}
	require.Equal(t, "2\n", starts(), "the database keeps its rows")
}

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
	dev, w := d.startDev("--agents", "1"), newWorld(t, "http://"+d.listen)
	w.awaitLine(dev.Stdout, "API ")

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
	require.Contains(t, w.cli(args...).errors, "\n  --accept ports --accept dns.listen\n")
	args = append(args, "--accept", "ports", "--accept", "dns.listen")
	require.Contains(t, w.cli(args...).errors, "shop has no secret devel-db", "the deploy itself checks this")
	w.must("secret", "set", "shop/devel-db", "API_TOKEN=hunter2")
	w.must(args...)

	_, body := d.get(fmt.Sprintf("http://127.0.0.1:%d", webPort))
	require.Equal(t, "rows\n", body)
	w.awaitLine(dev.Stdout, "another program has "+own.Addr().String())
	require.NotContains(t, d.docker("ps", "--format={{.Ports}}"), "0.0.0.0")
	require.NoError(t, dev.End(w.ctx, syscall.SIGINT))
	require.NotContains(t, d.docker("network", "ls"), "perigee-dev")
}

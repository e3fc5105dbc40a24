package migration

import (
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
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
	e2e.RequireDocker(t)
	t.Parallel()
	engine := dockertest.New(t)
	c := e2e.StartCluster(t, "compose", mesostest.Options{Agents: []mesostest.AgentOptions{
		{Docker: engine, Resources: mesostest.DefaultResources + ";ports:[5432-5432,8080-8080]"},
	}})
	s, err := c.StartScheduler(t.Context(), "compose", "--dns-listen", engine.IP()+":53")
	require.NoError(t, err)
	w := e2e.NewWorld(t, s.URL)
	w.Cluster = c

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

	w.Must("import", "compose", dir+"/compose.yaml", "--jobs", w.Team+"/test", "--dir", dir+"/jobs")
	files, err := filepath.Glob(dir + "/jobs/*.yaml")
	require.NoError(t, err)
	w.Must(append([]string{"deploy"}, files...)...)
	starts := func() string {
		address := w.AddressesOf(w.JobName("app"), "port-80")[0]
		require.True(t, strings.HasSuffix(address, ":8080"), address)
		response, err := http.Get("http://" + address)
		require.NoError(t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return string(body)
	}
	require.Equal(t, "1\n", starts())
	for _, job := range []string{w.JobName("db"), w.JobName("app")} {
		before := len(w.AllTasks(job))
		w.Must("restart", job+"/0")
		w.Await(job, "only its new task is ready", func() bool {
			tasks := w.AllTasks(job)
			return len(tasks) > before && tasks[len(tasks)-1].Ready && !tasks[before-1].Ready
		})
	}
	require.Equal(t, "2\n", starts(), "the database keeps its rows")
}

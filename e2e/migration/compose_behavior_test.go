package migration

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
)

// application is a project in testdata/compose. Its service app reports a line each time that it starts.
type application struct {
	name string
	// reports are those of the first start and of a restart, or the only one of a command that ends.
	reports []string
	// decision matches a row that the import's report must have. The project's decided.yaml then follows its advice.
	// Rows about DNS and fixed ports need nothing, because the test's cluster has what they ask for.
	decision string
}

func (a application) isOneOff() bool { return len(a.reports) == 1 }

var applications = []application{
	{name: "builtin-address", reports: []string{"own data", "own data"}},
	{name: "anonymous-volume", reports: []string{"1 rows", "2 rows"}},
	{name: "default-port", reports: []string{"page on 3000", "page on 3000"}},
	{name: "variables", reports: slices.Repeat([]string{"files-prod scott/" + projectPassword}, 2)},
	{name: "one-off", reports: []string{"seeded"}, decision: `\| restart \|.*mode: replicated-job`},
	{name: "same-port", reports: []string{"page", "page"}, decision: `port 80\b.* 2 agents`},
}

const shellLibrary = `set -e
trap exit TERM
report() { busybox wget -q -O /dev/null --post-data "$1" "$WITNESS"; }
serve() { busybox mkdir -p /tmp/$1; echo "$2" >/tmp/$1/index.html; busybox httpd -p $1 -h /tmp/$1; }
fetch() { until busybox wget -q -O - "$1"; do busybox sleep 0.2; done; }
idle() { busybox sleep 1000 & wait; }
`

// imageCommands has the default command of each image.
var imageCommands = map[string]string{
	"app:1":          `idle`,
	"redis:7":        `serve 6379 "own data"; idle`,
	"redis-client:1": `report "$(fetch http://redis:6379)"; idle`,
	"mysql:8":        `echo >>/var/lib/mysql/rows; report "$(busybox wc -l </var/lib/mysql/rows) rows"; idle`,
	"web:1":          `port=${PORT:-3000}; serve $port page; report "$(fetch http://127.0.0.1:$port) on $port"; idle`,
}

func TestImport_BehavesLikeDockerCompose(t *testing.T) {
	e2e.RequireDocker(t)
	testenv.Program(t, "docker-compose")
	t.Parallel()
	engine, registry := dockertest.New(t), registrytest.Start(t)
	programs := program.Busybox(t)
	programs["/bin/sh"] = programs["/bin/busybox"]
	for name, command := range imageCommands {
		registry.Push(name, registrytest.Image{
			Programs: programs, Files: map[string]string{"lib.sh": shellLibrary, "tmp/": ""},
			Env: []string{"PATH=/bin"}, Command: []string{"/bin/sh", "-c", ". /lib.sh; " + command},
		})
	}
	// Docker publishes a port at all addresses of this machine, so only one agent may offer it.
	const resources = mesostest.DefaultResources + ";ports:"
	cluster := e2e.StartCluster(t, "compare", mesostest.Options{Agents: []mesostest.AgentOptions{
		{Docker: engine, Resources: resources + "[80-80,3000-3000,9464-9464,9500-9509]"},
		{Docker: engine, Resources: resources + "[3306-3306,6379-6379,8088-8088,9510-9519]"},
	}})
	cluster.SchedulerIP = engine.IP() // containers on the bridge fetch their secrets
	key := filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(key, []byte(secrets.NewKey()), 0o600))
	scheduler, err := cluster.StartScheduler(t.Context(), "compare", "--dns-listen", engine.IP()+":53",
		"--secrets-key", key)
	require.NoError(t, err)

	for _, a := range applications {
		t.Run(a.name, func(t *testing.T) {
			t.Parallel()
			witness := startWitness(t, engine.IP())
			p := newProject(t, a.name, "REGISTRY="+registry.Address, "RESOLVER="+engine.IP(), "WITNESS="+witness.url)
			p.dockerHost = engine.Host()
			require.Equal(t, a.reports, a.runWithCompose(p, witness), "with Docker Compose")

			w := e2e.NewWorld(t, scheduler.URL)
			w.Cluster = cluster
			jobs := p.importAs(w.Team)
			if a.decision != "" {
				require.Regexp(t, a.decision, jobs.decisions)
				jobs = p.importAs(w.Team, "decided.yaml")
			}
			t.Cleanup(func() {
				if job := w.JobName("app"); t.Failed() {
					t.Log(jobs.decisions, w.CLIQuietly("status", job))
				}
				w.RemoveAll()
			})
			storeSecrets(w, jobs, p)
			require.Equal(t, a.reports, a.runImported(w, jobs, witness), "imported")
		})
	}
}

func (a application) runWithCompose(p project, witness *witness) []string {
	defer p.compose("down", "--volumes") // frees the published ports
	if a.isOneOff() {
		p.compose("up") // returns once no container will restart
		return witness.received()
	}
	p.compose("up", "--detach")
	first := witness.next()
	p.compose("restart", "app")
	return []string{first, witness.next()}
}

func (a application) runImported(w *e2e.World, jobs imported, witness *witness) []string {
	job := w.JobName("app")
	for _, file := range jobs.files {
		w.Must("deploy", "--detach", file)
	}
	if jobs.specs["app"].Kind == api.KindBatch {
		w.Must("run", job, "--logs")
		return witness.received()
	}
	first := witness.next()
	if !a.isOneOff() {
		w.AwaitDeployEnd(job, 1, api.DeploySucceeded)
		w.Must("restart", job+"/0")
	}
	return []string{first, witness.next()}
}

// storeSecrets does what the report asks for, with the values that Compose gives the variables.
func storeSecrets(w *e2e.World, jobs imported, p project) {
	for service, spec := range jobs.specs {
		for variable, ref := range spec.Secrets {
			name, field, _ := strings.Cut(ref.From, "#")
			w.Must("secret", "set", w.Team+"/"+name, field+"="+p.services()[service].Environment[variable])
		}
	}
}

// witness receives the reports of containers.
type witness struct {
	*testing.T
	url     string
	reports chan string
}

func startWitness(t *testing.T, ip string) *witness {
	listener, err := net.Listen("tcp", ip+":0")
	require.NoError(t, err)
	w := &witness{T: t, reports: make(chan string, 100)}
	receive := func(_ http.ResponseWriter, r *http.Request) {
		line, _ := io.ReadAll(r.Body) // a part of a line fails the comparison
		w.reports <- string(line)
	}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(receive)}}
	server.Start()
	t.Cleanup(server.Close)
	w.url = server.URL
	return w
}

func (w *witness) next() string {
	w.Helper()
	select {
	case line := <-w.reports:
		return line
	case <-time.After(e2e.Timeout):
		require.FailNow(w, "app has not reported")
		return ""
	}
}

func (w *witness) received() (lines []string) {
	for len(w.reports) > 0 {
		lines = append(lines, <-w.reports)
	}
	return lines
}

package containers

import (
	"context"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// portTests cover ports inside containers.
var portTests = []e2e.Scenario{
	{Name: "Nginx", Test: nginxOnPort80},
	{Name: "PostgreSQL", Test: postgresOnPort5432},
	{Name: "OwnEndpoints", Test: instancesReachTheirEndpoints},
	{Name: "UDP", Test: udpAndTCP},
	{Name: "FixedPort", Test: twoJobsWantOnePort},
}

func TestPorts_InDocker(t *testing.T) {
	e2e.RequireDocker(t)
	t.Parallel()
	for _, test := range portTests {
		t.Run(test.Name, func(t *testing.T) { test.Test(e2e.SharedDocker.Begin(t)) })
	}
}

// Mesos's own containerizer runs the same OCI images through the mirror.
func TestPorts_InCNINetwork(t *testing.T) {
	testtier.Require(t, testtier.All)
	e2e.RequireDocker(t)
	if !mesostest.Enabled() {
		t.Skip("a CNI network needs real Mesos")
	}
	t.Parallel()
	network, err := dockertest.ClaimNetwork()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, network.Release()) })
	root := filepath.Join(e2e.Built.Dir, program.UniqueName("cni"))
	c := e2e.StartCluster(t, "cni",
		mesostest.Options{Dir: root, Agents: []mesostest.AgentOptions{{Images: true, CNI: network}}})
	c.SchedulerIP = network.IP()
	for _, dir := range []string{"work/provisioner", "store"} { // as docs/users/images.md advises
		require.NoError(t, os.Chmod(filepath.Join(root, "agent1", dir), 0o700))
	}
	s, err := c.StartScheduler(t.Context(), "cni", "--images-cni-network", mesostest.CNINetwork,
		"--images-mirror", registrytest.Start(t).Address+"/mirror")
	require.NoError(t, err)
	for _, test := range portTests {
		t.Run(test.Name, func(t *testing.T) {
			w := e2e.NewWorld(t, s.URL)
			t.Cleanup(w.RemoveAll)
			test.Test(w)
		})
	}
}

func nginxOnPort80(w *e2e.World) {
	job := w.JobName("front")
	file := w.JobFile("front", w.OnOneAgent(program.NginxImage(w))+`instances: 2
ports: {http: 80}
health: {http: {port: http, path: /}, interval: 500ms}
files: {/etc/nginx/conf.d/default.conf: {from: nginx.conf}}
stop: {drain: 8s}
resources: {cpus: 0.1, memory: 128MiB}
`)
	configure := func(version string) {
		text := "server {\n  listen 80;\n  return 200 '" + version + " on $server_port';\n}\n"
		require.NoError(w, os.WriteFile(filepath.Join(filepath.Dir(file), "nginx.conf"), []byte(text), 0o644))
	}
	configure("v1")
	w.Must("deploy", file)
	require.Len(w, slices.Compact(w.AddressesOf(job, "http")), 2)
	containerizer := string(w.AllTasks(job)[0].Containerizer)
	require.Contains(w, w.Must("explain", job), "2 tasks use the "+containerizer+" containerizer")
	load := w.StartLoad(w.Balance(job))
	load.AwaitOnly("v1 on 80")
	old, err := w.Endpoints(w.Ctx, job)
	require.NoError(w, err)
	require.Len(w, old.Endpoints, 2)

	configure("v2")
	plan := w.CLI("plan", file).Stdout
	require.Regexp(w, `-  return 200 'v1 on \$server_port';\n +\+  return 200 'v2 on`, plan)
	require.Contains(w, plan, "runs with the "+containerizer+" containerizer on ")
	w.Must("deploy", file)
	load.AwaitOnly("v2 on 80")
	for _, endpoint := range old.Endpoints {
		var task *api.Task
		w.Await(job, "the old task has ended", func() bool {
			task, err = w.Task(w.Ctx, endpoint.Task)
			require.NoError(w, err)
			return task.EndedAt != nil
		})
		require.Contains(w, task.Message, "after SIGQUIT")
	}
	load.RequireNoErrors()
}

func postgresOnPort5432(w *e2e.World) {
	testtier.Require(w.T, testtier.All)
	w.Must("deploy", w.JobFile("db", w.OnOneAgent(program.PostgresImage(w))+`instances: 2
ports: {sql: 5432}
health: {tcp: {port: sql}, interval: 500ms}
ready: {after: 1s, successes: 5}
shm_size: 128MiB
resources: {cpus: 0.1, memory: 256MiB}
`))
	addresses := w.AddressesOf(w.JobName("db"), "sql")
	require.Len(w, addresses, 2)
	for _, address := range addresses {
		db, err := pgx.Connect(w.Ctx, "postgres://postgres@"+address)
		require.NoError(w, err)
		defer db.Close(w.Ctx)
		_, err = db.Exec(w.Ctx, "CREATE TABLE once AS SELECT inet_server_port() AS port")
		require.NoError(w, err, "each instance has its own data")
		var port int
		require.NoError(w, db.QueryRow(w.Ctx, "SELECT port FROM once").Scan(&port))
		require.Equal(w, 5432, port)
	}
	// After SIGTERM, PostgreSQL would wait for these connections.
	w.Must("scale", w.JobName("db"), "1")
	w.Await(w.JobName("db"), "an instance has stopped", func() bool {
		return w.AllTasks(w.JobName("db"))[1].EndedAt != nil
	})
	require.Regexp(w, "^stopped: .* after SIGINT", w.AllTasks(w.JobName("db"))[1].Message)
}

func instancesReachTheirEndpoints(w *e2e.World) {
	testtier.Require(w.T, testtier.All)
	image := registrytest.Image{
		Programs: program.Busybox(w), Files: map[string]string{"/www/index.html": "hi"},
		Command: []string{"busybox", "httpd", "-f", "-h", "/www"}, User: "1000",
	}
	w.Must("deploy", w.JobFile("web", w.OnOneAgent(image)+`instances: 2
ports: {http: 80}
health: {tcp: {port: http}, interval: 500ms}
resources: {cpus: 0.05, memory: 64MiB}
`))
	for _, address := range w.AddressesOf(w.JobName("web"), "http") {
		require.Equal(w, "hi",
			w.Must("exec", w.JobName("web")+"/0", "--", "busybox", "wget", "-qO-", "http://"+address))
	}
}

func udpAndTCP(w *e2e.World) {
	image := program.ImageWithCommands(w, "/usr/sbin/dnsmasq")
	image.User = "root"
	image.Command = []string{"dnsmasq", "--no-daemon", "--no-resolv", "--user=app",
		"--host-record=a.test,192.0.2.7"}
	w.Must("deploy", w.JobFile("dns", w.OnOneAgent(image)+`ports: {dns: 53/tcp+udp}
health: {tcp: {port: dns}, interval: 500ms}
resources: {cpus: 0.05, memory: 32MiB}
`))
	address := w.AddressesOf(w.JobName("dns"), "dns")[0]
	if w.Cluster.Engine != nil { // docker-proxy responds to UDP from the bridge's first address
		address = w.Cluster.Engine.IP() + address[strings.Index(address, ":"):]
	}
	for _, protocol := range []string{"udp", "tcp"} {
		resolver := net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
			return net.Dial(protocol, address)
		}}
		found, err := resolver.LookupIP(w.Ctx, "ip4", "a.test.")
		require.NoError(w, err, protocol)
		require.Equal(w, "192.0.2.7", found[0].String())
	}
}

func twoJobsWantOnePort(w *e2e.World) {
	base := w.OnOneAgent(program.NginxImage(w)) +
		"health: {http: {port: http, path: /}, interval: 500ms}\nresources: {cpus: 0.05, memory: 64MiB}\n"
	w.Must("deploy", w.JobFile("first", base+"ports: {http: 80}"))
	address := w.AddressesOf(w.JobName("first"), "http")
	_, port, _ := strings.Cut(address[0], ":")
	fixed := base + "ports: {http: {container: 80, host: " + port + "}}"
	w.Must("deploy", w.JobFile("first", fixed)) // its old task has the port, and stops first
	require.Equal(w, address, w.AddressesOf(w.JobName("first"), "http"))

	taken := "has assigned " + port + " to " + w.JobName("first")
	require.Contains(w, w.CLI("plan", w.JobFile("second", fixed)).Stdout, taken)
	require.Contains(w, w.CLI("plan", w.JobFile("second", base+"ports: {http: {host: 80}}")).Stdout,
		"needs 80 among the ports in its --resources")
	w.Must("deploy", "--detach", w.JobFile("second", fixed))
	w.Await(w.JobName("second"), "the conflict is explained", func() bool {
		return strings.Contains(w.Must("explain", w.JobName("second")), taken)
	})
	w.Must("scale", w.JobName("first"), "0")
	w.AwaitReady(w.JobName("second"), 1)
	require.Equal(w, address, w.AddressesOf(w.JobName("second"), "http"))
	page, err := e2e.RequestVersion(http.DefaultClient, http.MethodGet, "http://"+address[0])
	require.NoError(w, err)
	require.Equal(w, "welcome", page)
}

package e2e

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// portTests cover ports inside containers.
var portTests = []test{
	{"Nginx", nginxOnPort80},
	{"PostgreSQL", postgresOnPort5432},
	{"OwnEndpoints", instancesReachTheirEndpoints},
	{"UDP", udpAndTCP},
	{"FixedPort", twoJobsWantOnePort},
}

func TestPorts_InDocker(t *testing.T) {
	requireDocker(t)
	t.Parallel()
	for _, test := range portTests {
		t.Run(test.name, func(t *testing.T) { test.setup(sharedDocker.begin(t)) })
	}
}

// Mesos's own containerizer runs the same OCI images through the mirror.
func TestPorts_InCNINetwork(t *testing.T) {
	testtier.Require(t, testtier.All)
	requireDocker(t)
	if !mesostest.Enabled() {
		t.Skip("a CNI network needs real Mesos")
	}
	t.Parallel()
	network, err := dockertest.ClaimNetwork()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, network.Release()) })
	root := filepath.Join(built.dir, program.UniqueName("cni"))
	c := startCluster(t, "cni",
		mesostest.Options{Dir: root, Agents: []mesostest.AgentOptions{{Images: true, CNI: network}}})
	c.schedulerIP = network.IP()
	for _, dir := range []string{"work/provisioner", "store"} { // as docs/users/images.md advises
		require.NoError(t, os.Chmod(filepath.Join(root, "agent1", dir), 0o700))
	}
	s, err := c.startScheduler(t.Context(), "cni", "--images-cni-network", mesostest.CNINetwork,
		"--images-mirror", registrytest.Start(t).Address+"/mirror")
	require.NoError(t, err)
	for _, test := range portTests {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld(t, s.url)
			t.Cleanup(w.removeAll)
			test.setup(w)
		})
	}
}

// onOneAgent returns the beginning of a service's job file that pins it to one agent.
func (w *world) onOneAgent(image registrytest.Image) string {
	w.Helper()
	name, _ := registrytest.Start(w).Push("library/server:1", image)
	var agents []api.Agent
	require.Eventually(w, func() bool {
		agents, _ = w.Agents(w.ctx)
		return len(agents) > 0 && agents[0].NoImages == ""
	}, timeout, 50*time.Millisecond)
	return fmt.Sprintf("job: JOB\nkind: service\nimage: %s\nconstraints: ['host = %s']\n", name, agents[0].Host)
}

// addressesOf returns the announced host:port of each instance.
func (w *world) addressesOf(job, port string) (addresses []string) {
	w.Helper()
	found, err := w.Endpoints(w.ctx, job)
	require.NoError(w, err)
	for _, e := range found.Endpoints {
		addresses = append(addresses, fmt.Sprintf("%s:%d", e.Host, e.Ports[port]))
	}
	return addresses
}

func nginxOnPort80(w *world) {
	job := w.job("front")
	file := w.file("front", w.onOneAgent(program.NginxImage(w))+`instances: 2
ports: {http: 80}
health: {http: {port: http, path: /}, interval: 500ms}
files: {/etc/nginx/conf.d/default.conf: {from: nginx.conf}}
stop: {drain: 15s}
resources: {cpus: 0.1, memory: 128MiB}
`)
	configure := func(version string) {
		text := "server {\n  listen 80;\n  return 200 '" + version + " on $server_port';\n}\n"
		require.NoError(w, os.WriteFile(filepath.Join(filepath.Dir(file), "nginx.conf"), []byte(text), 0o644))
	}
	configure("v1")
	w.must("deploy", file)
	require.Len(w, slices.Compact(w.addressesOf(job, "http")), 2)
	containerizer := string(w.tasks(job)[0].Containerizer)
	require.Contains(w, w.must("explain", job), "2 tasks use the "+containerizer+" containerizer")
	load := w.startLoad(w.balance(job))
	load.awaitOnly("v1 on 80")
	old, err := w.Endpoints(w.ctx, job)
	require.NoError(w, err)
	require.Len(w, old.Endpoints, 2)

	configure("v2")
	plan := w.cli("plan", file).out
	require.Regexp(w, `-  return 200 'v1 on \$server_port';\n +\+  return 200 'v2 on`, plan)
	require.Contains(w, plan, "runs with the "+containerizer+" containerizer on ")
	w.must("deploy", file)
	load.awaitOnly("v2 on 80")
	for _, endpoint := range old.Endpoints {
		var task *api.Task
		w.await(job, "the old task has ended", func() bool {
			task, err = w.Task(w.ctx, endpoint.Task)
			require.NoError(w, err)
			return task.EndedAt != nil
		})
		require.Contains(w, task.Message, "after SIGQUIT")
	}
	load.requireNoErrors()
}

func postgresOnPort5432(w *world) {
	testtier.Require(w.T, testtier.All)
	w.must("deploy", w.file("db", w.onOneAgent(program.PostgresImage(w))+`instances: 2
ports: {sql: 5432}
health: {tcp: {port: sql}, interval: 500ms}
ready: {after: 1s, successes: 5}
shm_size: 128MiB
resources: {cpus: 0.1, memory: 256MiB}
`))
	addresses := w.addressesOf(w.job("db"), "sql")
	require.Len(w, addresses, 2)
	for _, address := range addresses {
		db, err := pgx.Connect(w.ctx, "postgres://postgres@"+address)
		require.NoError(w, err)
		defer db.Close(w.ctx)
		_, err = db.Exec(w.ctx, "CREATE TABLE once AS SELECT inet_server_port() AS port")
		require.NoError(w, err, "each instance has its own data")
		var port int
		require.NoError(w, db.QueryRow(w.ctx, "SELECT port FROM once").Scan(&port))
		require.Equal(w, 5432, port)
	}
	// After SIGTERM, PostgreSQL would wait for these connections.
	w.must("scale", w.job("db"), "1")
	w.await(w.job("db"), "an instance has stopped", func() bool { return w.tasks(w.job("db"))[1].EndedAt != nil })
	require.Regexp(w, "^stopped: .* after SIGINT", w.tasks(w.job("db"))[1].Message)
}

func instancesReachTheirEndpoints(w *world) {
	testtier.Require(w.T, testtier.All)
	image := registrytest.Image{
		Programs: program.Busybox(w), Files: map[string]string{"/www/index.html": "hi"},
		Command: []string{"busybox", "httpd", "-f", "-h", "/www"}, User: "1000",
	}
	w.must("deploy", w.file("web", w.onOneAgent(image)+`instances: 2
ports: {http: 80}
health: {tcp: {port: http}, interval: 500ms}
resources: {cpus: 0.05, memory: 64MiB}
`))
	for _, address := range w.addressesOf(w.job("web"), "http") {
		require.Equal(w, "hi", w.must("exec", w.job("web")+"/0", "--", "busybox", "wget", "-qO-", "http://"+address))
	}
}

func udpAndTCP(w *world) {
	image := program.ImageWithCommands(w, "/usr/sbin/dnsmasq")
	image.User = "root"
	image.Command = []string{"dnsmasq", "--no-daemon", "--no-resolv", "--user=app",
		"--host-record=a.test,192.0.2.7"}
	w.must("deploy", w.file("dns", w.onOneAgent(image)+`ports: {dns: 53/tcp+udp}
health: {tcp: {port: dns}, interval: 500ms}
resources: {cpus: 0.05, memory: 32MiB}
`))
	address := w.addressesOf(w.job("dns"), "dns")[0]
	if w.cluster.engine != nil { // docker-proxy responds to UDP from the bridge's first address
		address = w.cluster.engine.IP() + address[strings.Index(address, ":"):]
	}
	for _, protocol := range []string{"udp", "tcp"} {
		resolver := net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
			return net.Dial(protocol, address)
		}}
		found, err := resolver.LookupIP(w.ctx, "ip4", "a.test.")
		require.NoError(w, err, protocol)
		require.Equal(w, "192.0.2.7", found[0].String())
	}
}

func twoJobsWantOnePort(w *world) {
	base := w.onOneAgent(program.NginxImage(w)) +
		"health: {http: {port: http, path: /}, interval: 500ms}\nresources: {cpus: 0.05, memory: 64MiB}\n"
	w.must("deploy", w.file("first", base+"ports: {http: 80}"))
	address := w.addressesOf(w.job("first"), "http")
	_, port, _ := strings.Cut(address[0], ":")
	fixed := base + "ports: {http: {container: 80, host: " + port + "}}"
	w.must("deploy", w.file("first", fixed)) // its old task has the port, and stops first
	require.Equal(w, address, w.addressesOf(w.job("first"), "http"))

	taken := "has assigned " + port + " to " + w.job("first")
	require.Contains(w, w.cli("plan", w.file("second", fixed)).out, taken)
	require.Contains(w, w.cli("plan", w.file("second", base+"ports: {http: {host: 80}}")).out,
		"needs 80 among the ports in its --resources")
	w.must("deploy", "--detach", w.file("second", fixed))
	w.await(w.job("second"), "the conflict is explained", func() bool {
		return strings.Contains(w.must("explain", w.job("second")), taken)
	})
	w.must("scale", w.job("first"), "0")
	w.awaitReady(w.job("second"), 1)
	require.Equal(w, address, w.addressesOf(w.job("second"), "http"))
	page, err := requestVersion(http.DefaultClient, http.MethodGet, "http://"+address[0])
	require.NoError(w, err)
	require.Equal(w, "welcome", page)
}

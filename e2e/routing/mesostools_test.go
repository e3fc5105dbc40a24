package routing

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// mesosTask is a task as the tools around Mesos see it.
type mesosTask struct {
	TaskID    struct{ Value string } `json:"task_id"`
	State     string
	Labels    struct{ Labels []struct{ Key, Value string } }
	Discovery struct {
		Name  string
		Ports struct{ Ports []mesosPort }
	}
}

type mesosPort struct {
	Name, Protocol string
	Number         uint32
}

func (t mesosTask) labels() map[string]string {
	labels := map[string]string{}
	for _, label := range t.Labels.Labels {
		labels[label.Key] = label.Value
	}
	return labels
}

// inMesos returns the zero value if the master has no such live task.
func inMesos(w *e2e.World, task string) mesosTask {
	w.Helper()
	var response struct {
		GetTasks struct{ Tasks []mesosTask } `json:"get_tasks"`
	}
	require.NoError(w, w.Cluster.Operate(map[string]any{"type": "GET_TASKS"}, &response))
	for _, t := range response.GetTasks.Tasks {
		if t.TaskID.Value == task {
			return t
		}
	}
	return mesosTask{}
}

// runningTask waits for a task of a job that runs, ready or not.
func runningTask(w *e2e.World, job string) (task api.Task) {
	w.Helper()
	w.Await(job, "a task runs", func() bool {
		tasks := w.AllTasks(job)
		i := slices.IndexFunc(tasks, func(t api.Task) bool { return t.State == "running" })
		if i >= 0 {
			task = tasks[i]
		}
		return i >= 0
	})
	return task
}

func TestMesosTools_RoutesFollowReadiness(t *testing.T) {
	t.Parallel()
	require.NoError(t, e2e.Shared.Open())
	s := e2e.Shared.OwnScheduler(t, "tools", "--marathon-apps", "/shop=shop/test")
	w := e2e.NewWorld(t, s.URL)
	w.Team = "shop"
	page, err := os.ReadFile("../../docs/migrating/mesos-tools.md")
	require.NoError(t, err)
	labels := regexp.MustCompile("(?s)\nlabels:\n.*?\n```").Find(page)
	marker := filepath.Join(e2e.Built.Dir, program.UniqueName("ready"))
	spec := fmt.Sprintf(`job: JOB
kind: service
command: exec sleep 1000
ports: [http]
resources: {cpus: 0.05, memory: 32MiB}
ready: {command: {command: test -e %s}, interval: 200ms, failures: 1, after: 0s}
stop: {drain: 1m}`, marker) + strings.TrimSuffix(string(labels), "```")
	job := w.JobName("web")
	w.Must("deploy", "--detach", w.JobFile("web", spec))
	task := runningTask(w, job)
	awaitState := func(want string) {
		t.Helper()
		w.Await(job, "Mesos has the task as "+want, func() bool { return inMesos(w, task.ID).State == want })
		require.EqualValues(t, "running", w.AllTasks(job)[0].State)
	}
	seen := inMesos(w, task.ID)
	require.Equal(t, "TASK_STARTING", seen.State, "it is not ready")
	require.Equal(t, "web.test.shop", seen.Discovery.Name)
	require.Equal(t, []mesosPort{{"http_web-test-shop", "tcp", task.Ports["http"]}}, seen.Discovery.Ports.Ports)
	require.Equal(t, map[string]string{
		"perigee.job": job, "marathon.id": "/shop/web",
		"traefik.http.routers.web_web-test-shop.rule":    "Host(`shop.example.com`)",
		"traefik.http.routers.web_web-test-shop.service": "http_web-test-shop",
	}, seen.labels())

	require.NoError(t, os.WriteFile(marker, nil, 0o644))
	awaitState("TASK_RUNNING")
	require.NoError(t, os.Remove(marker))
	awaitState("TASK_STARTING")
	require.NoError(t, s.Restart(w.Ctx)) // the next leader learns the state from Mesos
	require.NoError(t, os.WriteFile(marker, nil, 0o644))
	awaitState("TASK_RUNNING")

	// The same file in a stage that does not own the app.
	other := w.JobFile("other", strings.Replace(spec, "JOB", "shop/devel/web", 1))
	const warning = "Mesos and Docker do not get the labels that route traffic"
	require.Contains(t, w.CLI("plan", other).Stdout, warning)
	w.Must("deploy", other)
	require.Equal(t, map[string]string{"perigee.job": "shop/devel/web", "marathon.id": "/shop/web"},
		inMesos(w, runningTask(w, "shop/devel/web").ID).labels())

	w.Must("scale", job, "0")
	awaitState("TASK_STARTING") // during the drain
}

// webServer returns the beginning of the file for a job in an image, which serves "hi" on port 80 by default.
func webServer(w *e2e.World, kind api.Kind) string {
	name, _ := registrytest.Start(w).Push("library/server:1", registrytest.Image{
		Programs: program.Busybox(w), Files: map[string]string{"/www/index.html": "hi"},
		Command: []string{"busybox", "httpd", "-f", "-h", "/www"}, User: "1000",
	})
	return fmt.Sprintf("job: JOB\nkind: %s\nimage: %s\nresources: {cpus: 0.05, memory: 64MiB}\n", kind, name)
}

const onPort80 = "ports: {http: 80}\nhealth: {tcp: {port: http}, interval: 500ms}\n"

// requirePublished requires that the first endpoint of a webServer responds.
func requirePublished(w *e2e.World, job string) {
	w.Helper()
	page, err := e2e.RequestVersion(http.DefaultClient, http.MethodGet, "http://"+w.AddressesOf(job, "http")[0])
	require.NoError(w, err)
	require.Equal(w, "hi", page)
}

func TestNamedNetwork_OfDocker(t *testing.T) {
	t.Parallel()
	engine, without := dockertest.New(t), dockertest.New(t)
	bridge, err := dockertest.ClaimNetwork() // a new interface would disturb Chromium
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, bridge.Release()) })
	_, err = engine.Docker("network", "create", "--subnet="+bridge.Subnet(), "--gateway="+bridge.IP(),
		"--opt=com.docker.network.bridge.name="+bridge.Bridge(), "backend")
	require.NoError(t, err)
	c := e2e.StartCluster(t, "named", mesostest.Options{Agents: []mesostest.AgentOptions{
		{Docker: without, Attributes: "backend:no"}, {Docker: engine, Attributes: "backend:yes"},
	}})
	c.SchedulerIP = engine.IP()
	s, err := c.StartScheduler(t.Context(), "named", "--images-networks", "shop=backend,bank=vault")
	require.NoError(t, err)
	w := e2e.NewWorld(t, s.URL)
	w.Team, w.Cluster = "shop", c
	t.Cleanup(w.RemoveAll)
	service, job := webServer(w, api.KindService)+onPort80, w.JobName("web")
	refused := w.CLI("deploy", w.JobFile("web", service+"network_name: vault"))
	require.NotZero(t, refused.Code)
	require.Contains(t, refused.Stdout+refused.Stderr, "an operator can add shop=vault to images.networks")

	// It tries the agent without the network first.
	w.Must("deploy", w.JobFile("web", service+
		"network_name: backend\nprefer: [backend = no]\nlabels: {tier: front, a b: c}"))
	requirePublished(w, job)
	require.True(t, slices.ContainsFunc(w.AllTasks(job), func(t api.Task) bool {
		return strings.Contains(t.Message, "network backend not found")
	}), "%+v", w.AllTasks(job))
	container, err := engine.Docker("ps", "--format={{.Names}}", "--filter=network=backend",
		"--filter=label=tier=front", "--filter=label=perigee.job="+job)
	require.NoError(t, err)
	address, err := engine.Docker("inspect", "--format={{.NetworkSettings.Networks.backend.IPAddress}}",
		strings.TrimSpace(container))
	require.NoError(t, err)

	w.Must("deploy", w.JobFile("client", webServer(w, api.KindBatch)+
		"network_name: backend\nconstraints: [backend = yes]\n"+
		"command: [busybox, sh, -c, 'busybox wget -qO- "+strings.TrimSpace(address)+" && busybox ip address']"))
	for range 2 { // the second run may get the container of the first
		out := w.Must("run", w.JobName("client"), "--logs")
		require.Contains(t, out, "hi1: lo")
		require.Contains(t, out, "inet "+strings.TrimSuffix(bridge.IP(), "1"))
	}
}

func TestNamedNetwork_OfCNI(t *testing.T) {
	e2e.RequireDocker(t)
	if !mesostest.Enabled() {
		t.Skip("a CNI network needs real Mesos")
	}
	t.Parallel()
	network, err := dockertest.ClaimNetwork()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, network.Release()) })
	c := e2e.StartCluster(t, "named-cni",
		mesostest.Options{Agents: []mesostest.AgentOptions{{Images: true, CNI: network}}})
	c.SchedulerIP = network.IP()
	s, err := c.StartScheduler(t.Context(), "named-cni", "--images-networks", "shop=cni:"+mesostest.CNINetwork)
	require.NoError(t, err)
	w := e2e.NewWorld(t, s.URL)
	w.Team, w.Cluster = "shop", c
	t.Cleanup(w.RemoveAll)
	w.Must("deploy", w.JobFile("web", webServer(w, api.KindService)+onPort80+"network_name: "+mesostest.CNINetwork))
	requirePublished(w, w.JobName("web"))
	require.Equal(t, []mesosPort{{"http", "tcp", 80}},
		inMesos(w, runningTask(w, w.JobName("web")).ID).Discovery.Ports.Ports)
}

package short

import (
	"errors"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// BenchmarkDocker compares starts in Docker, once the engine has the image: in a new container with those of a bare
// framework, and in a warm container with those without an image. Each is timed from the request until the task's
// process connects to the benchmark, so that the way in which executors report does not count.
func BenchmarkDocker(b *testing.B) {
	perigee := buildPrograms(b)
	engine, clock := dockertest.New(b), newStartClock(b)
	image, _ := registrytest.Start(b).Push("bench:1", registrytest.Image{
		Programs: program.Busybox(b), Command: strings.Fields(clock.command), OCI: true,
	})
	s := startScheduler(b, perigee, startMesosWithDocker(b, engine))
	deploy := func(name string, spec api.Spec) (run func()) {
		job := s.deployBatch(name, spec)
		return func() { job.run(1, 0) }
	}
	bare := startBare(b, startMesosWithDocker(b, engine), func(t *mesos.TaskInfo) {
		t.Command = &mesos.CommandInfo{Shell: new(false)}
		t.Container = &mesos.ContainerInfo{
			Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{Image: image},
		}
	})
	runBare := func() {
		bare.run(1, 0)
		bare.awaitOffer() // for the next request
	}
	onAgent := filepath.Join(publicTempDir(b), "busybox") // the machine may have none
	busybox, err := os.ReadFile(program.Busybox(b)["/bin/busybox"])
	require.NoError(b, errors.Join(err, os.WriteFile(onAgent, busybox, 0o755)))
	plain := strings.Replace(clock.command, "/bin/busybox", onAgent, 1)
	for b.Loop() {
		clock.compare(map[string]func(){
			"new-bare":    runBare,
			"new-perigee": deploy("fresh", api.Spec{Image: image, Isolation: api.IsolationFresh}),
		}, func() { awaitNoContainers(b, engine) })
		clock.compare(map[string]func(){
			"warm-docker":   deploy("docker", api.Spec{Image: image}),
			"warm-no-image": deploy("plain", api.Spec{Command: plain}),
		}, func() {})
	}
	b.ReportMetric(0, "ns/op")
}

func startMesosWithDocker(b *testing.B, engine *dockertest.Engine) (master string) {
	b.Helper()
	c, _ := startMesos(b, mesostest.AgentOptions{Docker: engine})
	return c.Master()
}

// awaitNoContainers keeps the removal of one container from slowing the start of the next.
func awaitNoContainers(b *testing.B, engine *dockertest.Engine) {
	require.Eventually(b, func() bool {
		running, err := engine.Docker("ps", "--quiet")
		return err == nil && running == ""
	}, time.Minute, 200*time.Millisecond)
}

// startClock times the starts of tasks that run command.
type startClock struct {
	*testing.B
	command string
	started chan time.Time
}

func newStartClock(b *testing.B) *startClock {
	c := &startClock{B: b, started: make(chan time.Time, 1)}
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { c.started <- time.Now() }))
	b.Cleanup(server.Close)
	c.command = "/bin/busybox wget -q -O /dev/null " + server.URL
	return c
}

// compare runs each kind of task in turn, and reports the median of its starts without the first.
func (c *startClock) compare(kinds map[string]func(), settle func()) {
	starts := map[string][]time.Duration{}
	for range 22 {
		for _, name := range slices.Sorted(maps.Keys(kinds)) {
			settle()
			began := time.Now()
			kinds[name]()
			starts[name] = append(starts[name], (<-c.started).Sub(began))
		}
	}
	for name, all := range starts {
		c.ReportMetric(result{starts: all[1:]}.quantile(0.5), name+"-p50-ms")
	}
}

package short

import (
	"testing"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// BenchmarkImages compares runs in a container image with the same runs without one, once the agent has the image:
// each in a new container, and in one that an earlier run has left.
func BenchmarkImages(b *testing.B) {
	perigee := buildPrograms(b)
	programs := program.Busybox(b)
	programs["/bin/sh"] = programs["/bin/busybox"]
	image, _ := registrytest.Start(b).Push("bench:1", registrytest.Image{
		Programs: program.Busybox(b), Entrypoint: []string{"/bin/busybox", "true"},
	})
	cluster, _ := startMesos(b, mesostest.AgentOptions{Images: true})
	s := startScheduler(b, perigee, cluster.Master())
	jobs, starts := map[string]batchJob{}, map[string][]time.Duration{}
	for name, spec := range map[string]api.Spec{
		"fresh-image":     {Image: image, Isolation: api.IsolationFresh},
		"fresh-no-image":  {Command: "/bin/true", Isolation: api.IsolationFresh},
		"reused-image":    {Image: image},
		"reused-no-image": {Command: "/bin/true"},
	} {
		jobs[name] = s.deployBatch(name, spec)
		jobs[name].run(1, 0) // pulls the image, and leaves a container
	}
	for b.Loop() {
		for name, job := range jobs {
			starts[name] = append(starts[name], job.run(7, 500*time.Millisecond).starts...)
		}
	}
	for name := range jobs {
		b.ReportMetric(result{starts: starts[name]}.quantile(0.5), name+"-p50-ms")
	}
	b.ReportMetric(0, "ns/op")
}

// BenchmarkWarmImage times a trivial run in a warm container, from its request until it has succeeded. This build and
// those of -others take turns, each on its own cluster.
func BenchmarkWarmImage(b *testing.B) {
	builds := otherBuilds()
	builds["perigee"] = buildPrograms(b)
	programs := program.Busybox(b)
	programs["/bin/sh"] = programs["/bin/busybox"]
	image, _ := registrytest.Start(b).Push("bench:1", registrytest.Image{
		Programs: programs, Entrypoint: []string{"/bin/busybox", "true"},
	})
	jobs, took := map[string]batchJob{}, map[string][]time.Duration{}
	for build, perigee := range builds {
		cluster, _ := startMesos(b, mesostest.AgentOptions{Images: true, Docker: dockertest.New(b)})
		s := startScheduler(b, perigee, cluster.Master())
		for _, c := range []api.Containerizer{api.ContainerizerMesos, api.ContainerizerDocker} {
			jobs[string(c)+"-"+build] = s.deployBatch(string(c), api.Spec{Image: image, Containerizer: c})
			jobs[string(c)+"-shell-"+build] = s.deployBatch(string(c)+"-shell",
				api.Spec{Image: image, Containerizer: c, Command: "/bin/busybox true"})
		}
	}
	for _, job := range jobs {
		job.run(1, 0) // pulls the image, and leaves a container
	}
	for b.Loop() {
		for range 21 {
			for name, job := range jobs {
				time.Sleep(50 * time.Millisecond) // or the cleanup of one build's run would slow the next build's
				took[name] = append(took[name], job.run(1, 0).took)
			}
		}
	}
	for name := range jobs {
		b.ReportMetric(quantile(took[name], 0.5).Seconds()*1000, name+"-p50-ms")
	}
	b.ReportMetric(0, "ns/op")
}

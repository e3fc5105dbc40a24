package short

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
)

var (
	others = flag.String("others", "",
		"directories with other builds of perigee and perigee-executor to compare, separated by commas")
	command = flag.String("command", "true", "command line of short runs")
)

// otherBuilds returns the paths of perigee in the directories of -others, by the names of these.
func otherBuilds() map[string]string {
	builds := map[string]string{}
	for dir := range strings.FieldsFuncSeq(*others, func(r rune) bool { return r == ',' }) {
		builds[filepath.Base(dir)] = filepath.Join(dir, "perigee")
	}
	return builds
}

// The resources of each task.
const taskCPUs, taskMiB = 0.1, 32

// runTimeout limits one measurement.
const runTimeout = 3 * time.Minute

// result has the durations of a set of tasks.
type result struct {
	took   time.Duration   // until the last task had ended
	starts []time.Duration // from the request for each task until it was known to run

	requestedAt map[string]time.Time // by run; only for Perigee
}

// quantile returns a quantile of the starts, in ms.
func (r result) quantile(q float64) float64 { return quantile(r.starts, q).Seconds() * 1000 }

func quantile[T cmp.Ordered](values []T, q float64) T {
	return slices.Sorted(slices.Values(values))[int(float64(len(values)-1)*q)]
}

// contestant is a framework with a cluster of its own, so that it does not compete for offers.
type contestant struct {
	*testing.B
	name         string
	cluster      *mesostest.Cluster
	schedulerPID int
	run          func(n int, every time.Duration) result
	scheduler    *perigeeScheduler // nil for the bare framework
}

// startContestants starts the bare framework, this version of Perigee, and the other builds. They end with the
// benchmark, or when stop is called.
func startContestants(b *testing.B, perigee string, bare func(*mesos.TaskInfo)) (all []*contestant, stop func()) {
	agents := make([]mesostest.AgentOptions, 3)
	cluster, stopMesos := startMesos(b, agents...)
	all = []*contestant{{b, "bare", cluster, os.Getpid(), startBare(b, cluster.Master(), bare).run, nil}}
	stops := []func(){stopMesos}
	add := func(name, program string) {
		cluster, stopMesos := startMesos(b, agents...)
		s := startScheduler(b, program, cluster.Master())
		all = append(all, &contestant{b, name, cluster, s.pid, s.deployShort().run, s})
		stops = append(stops, s.stop, stopMesos)
	}
	add("perigee", perigee)
	for name, program := range otherBuilds() {
		add(name, program)
	}
	return all, func() {
		for _, stop := range stops {
			stop()
		}
	}
}

// Figures of a scoreboard, besides the costs.
const (
	rate     = "runs/s"
	startP50 = "start p50 ms"
	startP99 = "start p99 ms"
)

// scoreboard has measurements by contestant and figure.
type scoreboard map[string]map[string][]float64

// measure has each contestant in turn start n runs, one per interval.
func (s scoreboard) measure(all []*contestant, n int, every time.Duration) {
	for _, c := range all {
		before := c.costs()
		r := c.run(n, every)
		figures := map[string]float64{
			rate: float64(n) / r.took.Seconds(), startP50: r.quantile(0.5), startP99: r.quantile(0.99),
		}
		for name, total := range c.costs() {
			figures["per run, "+name] = (total - before[name]) / float64(n)
		}
		if s[c.name] == nil {
			s[c.name] = map[string][]float64{}
		}
		for name, value := range figures {
			s[c.name][name] = append(s[c.name][name], value)
		}
	}
}

func (s scoreboard) median(contestant, figure string) float64 {
	return quantile(s[contestant][figure], 0.5)
}

// print prints a table of medians, and the range of one figure. The log of a benchmark would be cut after ten lines.
func (s scoreboard) print(title, ranged string) {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 3, ' ', 0)
	defer w.Flush()
	names := slices.Sorted(maps.Keys(s))
	fmt.Fprintf(w, "\n%s, medians of %d\t%s\n", title, len(s["bare"][rate]), strings.Join(names, "\t"))
	for _, figure := range slices.Sorted(maps.Keys(s["bare"])) {
		fmt.Fprint(w, figure)
		for _, name := range names {
			fmt.Fprintf(w, "\t%.2f", s.median(name, figure))
			if figure == ranged {
				fmt.Fprintf(w, " (%.0f to %.0f)", slices.Min(s[name][figure]), slices.Max(s[name][figure]))
			}
		}
		fmt.Fprintln(w)
	}
}

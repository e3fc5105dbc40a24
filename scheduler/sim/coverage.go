package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
)

// coveragePoints are the situations that simulations should reach, in report order: user actions, their consequences,
// and faults.
var coveragePoints = []string{
	"service made", "cron made", "batch job made", "job removed", "job made again",
	"deploy begins", "deploy succeeds", "deploy fails", "deploy superseded", "deploy cancelled",
	"deploy rolled back", "deploy returns across a takeover",
	"rolling deploy", "rolling deploy that stops first", "canary deploy", "blue-green deploy", "bounce",
	"incremental bounce", "deploy of a new secret",
	"rollback to an earlier deploy", "deploy in place", "deploy ends a pause",
	"deploy across a takeover", "deploy waits during a pause", "deploy paused by hand", "deploy paused for a failure",
	"deploy waits for promotion", "deploy promoted", "deploy cancelled by hand",
	"deploy fails for failures of its tasks",
	"gate says go", "gate says wait", "gate says stop", "gate does not respond", "pulse missed",
	"endpoints switched", "old set stopped", "blue-green deploy undone while its old set is kept",
	"group of deploys succeeds", "group of deploys rolled back",
	"instance restarted by hand", "health skipped", "health counts again", "timed change taken back",
	"instance never ready", "instance flaps", "instance fails immediately", "instance turns unhealthy",
	"instance fits nowhere", "unready instance serves again",
	"instance waits after quick failures", "drain before a KILL",
	"scaled up", "autoscaled", "scaled down", "paused", "resumed", "task killed by hand", "run cancelled",
	"batch run succeeds", "batch run retried", "batch run failed after its retries",
	"run lost with its agent and retried", "run repeated with more memory",
	"run with its own size launched", "run with its own size retried", "run stays on a deploy that allows its size",
	"cron run by hand", "cron instant on time", "cron run retried", "cron instant skipped", "cron run replaced",
	"cron instant waits", "cron runs side by side", "cron instant caught up after an outage",
	"cron instants missed in an outage",
	"cron instant of a changed clock",
	"request rejected", "stale revision rejected", "retried request gets the stored response",
	"no room", "ports run out", "limit per host met", "offers declined", "offers suppressed",

	"takeover", "scheduler dies", "leader dies with decisions not durable", "leader dies with calls not made",
	"leader stands still", "leader's machine stands still", "leader hands over",
	"leader's session expires", "leader is deposed by the fence", "entry of a deposed leader rejected",
	"leader cut off from the journal", "leader cut off from Mesos", "calls withheld after the lease's deadline",
	"unknown append was durable", "unknown append was absent", "unknown append arrives late",
	"unknown append was fenced by another leader",
	"leader's clock set forward", "leader's clock set back", "takeover with a clock behind",
	"steps while a clock that was set back catches up",

	"subscription breaks", "subscription taken over by another scheduler", "master fails over",
	"update lost", "update late", "update repeated", "update overtakes another", "acknowledgement lost",
	"KILL lost", "KILL sent again", "launch gets no 202",
	"offer rescinded", "offer rescinded with its ACCEPT under way", "launch withheld, its offer is gone",
	"launch dropped, its offer is gone",
	"agent restarts", "machine restarts", "agent becomes unreachable", "agent returns after it was unreachable",
	"agent lost", "agent joins again", "agents not listed", "agents listed that are not back",
	"agent deactivated", "agent drained", "agent gone", "agent gone before it returns to a new master",
	"agent set up anew",
	"task unreachable", "unreachable task returns", "unreachable task replaced", "replaced task returns and is killed",
	"history stands still", "finished record goes", "finished record left to history",
	"reconciliation finds a task gone", "executor dies", "container cannot start", "executor runs another task",
	"executor dies before it reports", "task finds a full disk",
	"agent held by a user", "holds overlap",
	"instance leaves a drained machine", "machine drained", "rack lost", "instance preempted", "run preempted",
	"unconfirmed endpoint", "task returns before its replacement",
	"claimed agent shared", "large task overtaken", "task stops before its replacement starts",

	"agents dedicated", "agents undedicated", "task on a dedicated agent", "intruder restarts on its volume",
	"intruder moved by a rebalance",
	"task in a further role", "volume in a further role", "task beside another role's reservation",
	"subscription refused for a role", "change of roles refused", "roles changed in place", "takeover without a role",
	"machine drained beside a neighbor",

	"workflow made", "workflow run made", "workflow backfilled", "workflow repeated from a task",
	"workflow run succeeded", "workflow run failed", "workflow run cancelled", "workflow run overdue",

	"volume created", "volume grown", "volume orphaned", "volume abandoned", "volume lost", "volume found",
	"volume stuck", "volume removed", "volume destroyed", "volume forgotten", "volume created again",
	"volume follows its agent to a new ID", "reservation adopted",
	"instance finds its data", "instance finds its mount disk", "run finds its data",
	"command runs on a volume", "volume fails its verification", "volume reattached",
	"drain stops an instance with volumes",
	"operation dropped", "operation never reaches its agent", "scheduler dies after an operation",
}

// Coverage counts the coverage points that simulations hit. Concurrent simulations may share it.
type Coverage struct {
	mu    sync.Mutex
	runs  int
	seeds map[string]int // by point: number of seeds that hit it
	hits  map[string]int // by point: total hits

	generated generated
}

func (c *Coverage) add(w *world) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seeds == nil {
		c.seeds, c.hits, c.generated = map[string]int{}, map[string]int{}, newGenerated()
	}
	c.runs++
	c.generated.merge(w.generated)
	c.generated.seedPairs.add(slices.Collect(maps.Keys(w.used)))
	for point, n := range w.hits {
		c.seeds[point]++
		c.hits[point] += n
	}
}

// Missing returns the coverage points that no simulation hit.
func (c *Coverage) Missing() []string {
	return slices.DeleteFunc(slices.Clone(coveragePoints), func(point string) bool { return c.seeds[point] > 0 })
}

// String returns a table of the coverage points with their numbers of seeds and hits.
func (c *Coverage) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%-50s %8s %10s\n", "of "+fmt.Sprint(c.runs)+" seeds saw", "seeds", "times")
	for _, point := range coveragePoints {
		fmt.Fprintf(&b, "%-50s %8d %10d\n", point, c.seeds[point], c.hits[point])
	}
	return b.String()
}

var isCoveragePoint = map[string]bool{}

func init() {
	for _, point := range coveragePoints {
		isCoveragePoint[point] = true
	}
}

// cover records a hit of a coverage point.
func (w *world) cover(point string) {
	if !isCoveragePoint[point] {
		panic("sim: unknown coverage point: " + point)
	}
	w.hits[point]++
}

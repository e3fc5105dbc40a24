package writers

import (
	"flag"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

var only = flag.String("writers.only", "", "the one sequence to play, with a trace")

// phase is where a group stands when the writers act.
type phase struct {
	name        string
	b           string // the group's version of that job
	held        string // see world.held
	paused      string // a job
	isBlueGreen bool
	state       record.DeployState
}

const inProgress = record.DeployState_DEPLOY_STATE_IN_PROGRESS

var phases = []phase{
	{name: "first", b: "v2", held: "a v2", state: inProgress},
	{name: "creating", b: "bad", held: "new v2", state: inProgress},
	{name: "middle", b: "v2", held: "b v2", state: inProgress},
	{name: "failing", b: "bad", held: "b bad", state: inProgress},
	{name: "keeping", b: "bad", held: "b bad", isBlueGreen: true, state: inProgress},
	{name: "paused", b: "bad", held: "b bad", paused: "a", state: inProgress},
	{name: "last", b: "v2", held: "c v2", state: inProgress},
	{name: "rolling-back", b: "bad", held: "a v1", state: record.DeployState_DEPLOY_STATE_ROLLING_BACK},
}

func (p phase) reach(t *testing.T) *world {
	w := &world{phase: p, now: 1_800_000_000_000, journal: map[string]core.Record{},
		oracle: oracle{newest: map[string]*submission{}, groups: map[string]*submittedGroup{}}}
	for _, job := range jobs {
		w.newest[job] = &submission{}
	}
	w.elect()
	w.rotateSecret()
	for _, version := range []string{"v0", "v1"} {
		for _, job := range jobs {
			if job != "new" {
				require.Nil(t, w.putJob(job, version, nil).Err)
			}
		}
		w.pass(restTime)
	}
	if p.paused != "" {
		w.request(core.PauseJob{Job: stage + p.paused}, nil)
	}
	if *only != "" {
		w.logf = t.Logf
	}
	w.held = p.held
	id := w.putGroup(releaseOf(p.b), core.PutGroup{}).Result.Group
	w.pass(restTime)
	require.Equal(t, p.state, w.group(id).State)
	require.NotEmpty(t, w.heldTasks)
	return w
}

// isSelected samples the pairs in the lowest tier, which still plays each writer alone.
func isSelected(name string, first writer) bool {
	const apart = 32
	if *only != "" {
		return name == *only
	}
	isSampled := first.name == "nobody" || crc32.ChecksumIEEE([]byte(name))%apart == 0
	return isSampled || testtier.Current() >= testtier.Integration
}

func TestPairsOfWriters(t *testing.T) {
	all := allWriters()
	for _, p := range phases {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			for _, first := range all {
				for _, second := range all {
					if name := p.name + "/" + first.name + "," + second.name; isSelected(name, first) {
						play(t, name, p.reach(t), first, second)
					}
				}
			}
		})
	}
}

func play(t *testing.T, name string, w *world, first, second writer) {
	for _, act := range []func(){first.prepare(w), second.prepare(w), w.release} {
		act()
	}
	w.checkEnd()
	if len(w.violations) > 0 {
		t.Errorf("%s: %s", name, slices.Min(w.violations))
	}
}

package guarantees

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Sequences leap through time, and allow any outcome that has a reason. A drill follows one rule of
// docs/reference/service-rules.md to the minute, and demands its outcome. The checks of each step apply meanwhile.
type drill struct {
	name     string
	settings []string // each is SERVICE[:VARIATION...]/CLUSTER
	phase    phase    // describes the second version; the script is the drill
}

var (
	ordinaryKinds = []string{"ordinary/roomy", "balanced/roomy", "autoscaled/roomy"}
	stopFirstOnes = []string{"stop-first/full", "volumes/full", "per-agent/full"}
	allKinds      = slices.Concat(ordinaryKinds, stopFirstOnes)
)

// with adds a variation to settings.
func with(variation string, settings ...string) (all []string) {
	for _, s := range settings {
		all = append(all, strings.Replace(s, "/", ":"+variation+"/", 1))
	}
	return all
}

func TestDrills(t *testing.T) {
	drills := slices.Concat(deadlineDrills, marginDrills, stepDrills, conditionDrills, rollbackDrills, verdictDrills,
		restartDrills)
	for _, d := range drills {
		for _, name := range d.settings {
			t.Run(d.name+"/"+name, func(t *testing.T) {
				t.Parallel()
				s, err := parseSequence("steady/" + name + "/")
				require.NoError(t, err)
				s.phase = &d.phase
				var trace bytes.Buffer
				w := newWorld(s.setting, &trace)
				o := w.try(func() { w.playDrill(d.phase.script) })
				require.Equal(t, outcome{}, o, "%s", &trace)
			})
		}
	}
}

func (w *world) playDrill(script []func(*world)) {
	w.startCluster()
	w.elect()
	w.createService()
	for _, step := range script {
		step(w)
		w.run(quietTime * 3)
	}
}

func (w *world) expect(holds bool, rule string) {
	if !holds {
		w.fail(violation{4, "the drill expects: " + rule})
	}
}

// margin is the precision of a drill's times. It exceeds what a failover gives back.
const margin = 4 * time.Minute

func wait(d time.Duration) func(*world) { return func(w *world) { w.run(d) } }

// lasts expects that the latest deploy stays in its state for a time.
func lasts(d time.Duration) func(*world) {
	return func(w *world) {
		state := w.latest().State
		w.expect(!state.Terminal(), "the deploy has not ended")
		w.run(d)
		w.expect(w.latest().State == state, "the deploy waits for "+d.String())
	}
}

// failsAfter expects that the latest deploy, or its return, fails in about a time.
func failsAfter(d time.Duration) func(*world) {
	return func(w *world) {
		state := w.latest().State
		lasts(d - margin)(w)
		w.run(margin + margin/2)
		hasFailed := w.latest().State != state && w.latest().State != succeeded
		w.expect(hasFailed, "the deploy fails after "+d.String())
	}
}

// endsAs expects that the latest deploy ends without any wait for a deadline.
func endsAs(state record.DeployState) func(*world) {
	return func(w *world) {
		w.run(margin)
		w.expect(w.latest().State == state, "the deploy ends as "+record.StateName(state))
	}
}

// serve expects the version that serves each instance. noVersion stands for none.
func serve(versions ...version) func(*world) {
	return func(w *world) {
		for i, v := range versions {
			t := find(w.tasks, func(t *task) bool { return t.Instance == uint32(i) && t.isAvailable() })
			w.expect(t == nil && v == noVersion || t != nil && t.version == v, "each instance serves its version")
		}
	}
}

func isAt(phase record.RolloutPhase, step uint32) func(*world) {
	return func(w *world) {
		w.expect(w.rollout.GetPhase() == phase && w.rollout.Step == step, "the deploy is at "+phase.String())
	}
}

// afflict gives a symptom to the tasks of a version, on some instances.
func afflict(s symptom, v version, instances ...int) func(*world) {
	return func(w *world) {
		for _, i := range instances {
			w.defects = append(w.defects, defect{s, v, i})
		}
	}
}

// heal ends the symptoms of an instance.
func heal(instance int) func(*world) {
	return func(w *world) {
		w.defects = slices.DeleteFunc(w.defects, func(d defect) bool { return d.instance == instance })
		w.updateReadiness()
	}
}

// hit disturbs the running task of an instance and a version.
func hit(instance uint32, v version, apply func(*world, *task)) func(*world) {
	return func(w *world) {
		t := find(w.tasks, func(t *task) bool { return t.Instance == instance && t.version == v && t.isRunning() })
		w.expect(t != nil, "the instance runs that version")
		apply(w, t)
	}
}

func crashOnly(_ *world, t *task) { t.process.crash() }

// mayFail tells the checks of each step that the second version has given its deploy a reason to fail.
func mayFail(w *world) { w.mayFail[secondVersion] = true }

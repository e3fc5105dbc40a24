package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// proxyWorld has a service with one instance and a sidecar.
type proxyWorld struct{ *world }

const oldProxied, newProxied = "abcd-000001", "abcd-000002"

func newProxyWorld(t *testing.T) proxyWorld {
	w := proxyWorld{newWorld(t)}
	w.play("lead")
	w.deploy(1, "")
	return w
}

// deploy begins a deploy, and lets the main process of its task pass its check.
func (w proxyWorld) deploy(version int, update string) string {
	return w.play(fmt.Sprintf(`put {"job":%q,"kind":"service","health":{"command":{"command":"true"}},`+
		`"sidecars":[{"name":"proxy","command":"v%d"}],"update":{%s}}`, checkedJob, version, update)) + w.launch()
}

func (w proxyWorld) launch() string {
	w.play("serve "+checkedJob, "offer a1 cpus=64 mem=65536")
	tasks := w.live(checkedJob)
	return w.play("update " + tasks[len(tasks)-1].Id + " RUNNING healthy")
}

func (w proxyWorld) report(task string, p api.Process) string {
	w.out.Reset()
	p.Name, p.Message = "proxy", "no certificate"
	w.step(Update{Task: task, State: MesosRunning, Source: SourceExecutor,
		Report: &api.Report{Phase: api.PhaseRun, Processes: []api.Process{p}}})
	return w.out.String()
}

// crash reports the failures of the sidecar from first to last, 6 s apart.
func (w proxyWorld) crash(task string, first, last int) (out string) {
	for n := first; n <= last; n++ {
		out += w.report(task, api.Process{State: api.ProcessRestarting, Failures: n})
		out += w.play("wait 6s")
	}
	return out
}

func (w proxyWorld) recover(task string, failures int) string {
	return w.report(task, api.Process{State: api.ProcessRunning, Failures: failures, Recovered: true})
}

const (
	proxyBakes   = `"strategy":"canary","steps":[{"instances":1,"bake":"10s","checks":{"healthy":true}}]`
	proxyFailure = "instance 0 failed, because its sidecar proxy has crashed"
)

func TestSidecars_BrokenOneNeverReplacesTheOldTask(t *testing.T) {
	for _, update := range []string{
		"", proxyBakes, `"strategy":"blue-green"`, `"on_failure":"stop"`, `"on_failure":"pause"`,
		proxyBakes + `,"failures":1`,
	} {
		w := newProxyWorld(t)
		out := w.deploy(2, update) + w.crash(newProxied, 1, 2)
		out += w.play("fail over", "update "+oldProxied+" RUNNING healthy") + w.crash(newProxied, 3, 6)
		require.Contains(t, out, proxyFailure+" 4 times: no certificate", update)
		require.NotContains(t, out, "task.ready", update)
		require.NotContains(t, out, "task.stopping "+oldProxied, update)
	}
}

func TestSidecars_CrashesOfAReadyTaskFailTheDeploy(t *testing.T) {
	for update, uptime := range map[string]string{
		proxyBakes: "12s", proxyBakes + `,"failures":1`: "12s", `"stop_first":true`: "2s",
	} {
		w := newProxyWorld(t)
		require.Contains(t, w.deploy(2, update)+w.play("wait "+uptime), "task.ready "+newProxied, update)
		out := w.crash(newProxied, 1, 4)
		require.Contains(t, out, proxyFailure, update)
		require.NotContains(t, out, "task.unready", update)
	}
}

func TestSidecars_DeploySucceeds(t *testing.T) {
	for name, play := range map[string]func(w proxyWorld) string{
		"healthy": func(w proxyWorld) string { return w.deploy(2, "") + w.play("wait 5s") },
		"ignored": func(w proxyWorld) string { return w.deploy(2, `"ignore_sidecars":["proxy"]`) },
		"recovers": func(w proxyWorld) string {
			return w.deploy(2, "") + w.crash(newProxied, 1, 3) + w.recover(newProxied, 3)
		},
		"the old one fails too": func(w proxyWorld) string {
			return w.deploy(2, "") + w.crash(newProxied, 1, 2) + w.crash(oldProxied, 1, 3)
		},
		"failed before a long pause": func(w proxyWorld) string {
			require.NotContains(t, w.crash(oldProxied, 1, 9), "task.unready")
			w.play("pause "+checkedJob, "serve "+checkedJob, "wait 3h", "fail over",
				"resume "+checkedJob)
			w.deploy(2, "")
			tasks := w.live(checkedJob)
			return w.crash(tasks[len(tasks)-1].Id, 1, 1)
		},
		"rollback": func(w proxyWorld) string {
			w.deploy(2, "")
			w.play("wait 5s", "rollback "+checkedJob)
			return w.launch()
		},
	} {
		require.Contains(t, play(newProxyWorld(t)), "deploy.succeeded", name)
	}
}

func TestSidecars_PastFailureIsNoExcuse(t *testing.T) {
	w := newProxyWorld(t)
	w.crash(oldProxied, 1, 5)
	w.deploy(2, "")
	w.recover(oldProxied, 5)
	w.crash(newProxied, 1, 2)
	w.crash(oldProxied, 1, 1)
	require.Contains(t, w.crash(newProxied, 3, 4), proxyFailure)
}

func TestSidecars_BriefOutageLateInABake(t *testing.T) {
	w := newProxyWorld(t)
	w.deploy(2, `"strategy":"canary","steps":[{"instances":1,"bake":"30m","checks":{"healthy":true}}]`)
	burst := func() (out string) {
		for n := 1; n <= 3; n++ {
			out += w.report(newProxied, api.Process{State: api.ProcessRestarting, Failures: n}) + w.play("wait 1s")
		}
		return out
	}
	for range 2 {
		w.play("wait 10m")
		require.NotContains(t, burst()+w.recover(newProxied, 3), proxyFailure)
	}
	w.play("wait 6m")
	require.NotContains(t, burst(), proxyFailure)
	require.Contains(t, w.crash(newProxied, 4, 6), proxyFailure, "the crashes go on")
}

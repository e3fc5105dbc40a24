package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
)

// An operator takes a rack out of service, sees what is still running there, and brings it back. Then
// one agent is removed for good.
func TestUI_TakesAgentsOutOfService(t *testing.T) {
	w := e2e.StartRacks(t)
	job, run := w.JobName("shop"), w.JobName("long")
	w.Must("deploy", w.JobFile("shop", "job: JOB\nkind: service\ninstances: 4\ncommand: exec sleep 1000\n"+
		"resources: {cpus: 0.05, memory: 16MiB}\nspread: host\nready: {after: 0s}\n"))
	w.Must("deploy", w.JobFile("long", "job: JOB\nkind: batch\ncommand: exec sleep 1000\n"+
		"resources: {cpus: 0.05, memory: 16MiB}\nconstraints: [rack = r1]\n"))
	w.Must("run", run)
	w.Await(run, "it runs", func() bool { return w.GetJob(run).Tasks.Running == 1 })
	running, err := w.Tasks(w.Ctx, client.TaskFilter{Job: run})
	require.NoError(t, err)
	busy := running.Items[0]

	b := chromium.NewTab(t, w.URL)
	choose := func(agents ...string) {
		t.Helper()
		for _, agent := range agents {
			b.Do("choose "+agent, chromedp.Click(fmt.Sprintf("[name=agent][value=%q]", agent)))
		}
	}
	b.Open("/ui/agents")
	b.AwaitText("Grouped by")
	require.NotContains(t, b.Text(), "Decommission", "nothing is chosen")
	choose("rack=r1")
	b.Click("Drain")
	b.Fill("reason", "new switch")
	b.Fill("deadline", "soon")
	b.Do("drain", chromedp.Click("main form button"))
	b.AwaitText(`"soon" is not a duration`)
	b.Fill("deadline", "1d")
	b.Do("drain", chromedp.Click("main form button"))
	b.AwaitText("Started to drain 2 agents.")
	b.AwaitText("1 draining, 1 task left; 1 empty")
	b.Click("r1")
	b.AwaitText("Tasks yet to leave 1")
	b.AwaitText("Agents that join later are drained, too.")
	b.Click(busy.Host)
	b.AwaitText("runs until it ends")
	b.AwaitText("remaining tasks are stopped")
	w.Must("kill", run+"/"+busy.Run)
	b.AwaitText("can be switched off")

	b.Open("/ui/agents/rack=r1")
	b.AwaitText("2 empty")
	b.Do("ask to activate", chromedp.Click(`.subject [href$="/do/activate"]`)) // not for the selected agents
	b.Do("activate", chromedp.Click("dialog button"))
	b.AwaitText("Activated 2 agents.")
	b.Open("/ui/agents/" + busy.Agent)
	b.AwaitText("takes tasks")
	b.Click("Decommission")
	b.Fill("reason", "old hardware")
	b.Do("decommission", chromedp.Click("dialog button"))
	b.AwaitText("Started to decommission " + busy.Host + ".")
	b.AwaitText("decommissioned by")
	b.AwaitText("can be switched off")
	b.Open("/ui")
	b.AwaitText("Agents out of service\n\n1 empty")
	w.AwaitReady(job, 4)
}

package browser

import (
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
)

// An operator sets a team's quota and suspends deploys during an incident.
func TestUI_QuotasAndHeldWork(t *testing.T) {
	w := e2e.StartRacks(t)
	job := w.JobName("shop")
	shop := w.JobFile("shop", "job: JOB\nkind: service\ncommand: exec sleep 1000\n"+
		"resources: {cpus: 0.5, memory: 64MiB}\nready: {after: 0s}\n")
	w.Must("deploy", shop)
	b := chromium.NewTab(t, w.URL)
	b.Open("/ui/teams/" + w.Team)
	b.AwaitText("others")
	b.Do("change the quota", chromedp.Click(`main td [href$="/do/quota"]`))
	b.Fill("other", "cpus=much")
	b.Do("set", chromedp.Click("dialog button"))
	b.AwaitText(`"much" is not an amount of cpus`)
	b.Fill("other", "cpus=1,memory=1GiB")
	b.Do("set", chromedp.Click("dialog button"))
	b.AwaitText("Set the quota of team " + w.Team + ".")
	b.AwaitText("0.5 of 1")
	b.AwaitText("64 MiB of 1 GiB")
	require.Contains(t, w.CLI("scale", job, "3").Stderr, "quota")

	b.Open("/ui")
	b.Click("Hold work")
	b.Do("new deploys", chromedp.Click(`dialog [name="deploys"]`))
	b.Fill("reason", "database migration")
	b.Do("hold", chromedp.Click("dialog button"))
	b.AwaitText("database migration")
	require.Contains(t,
		w.CLI("deploy",
			w.JobFile("other", "job: JOB\nkind: service\ncommand: exec sleep 1000\n"+
				"resources: {cpus: 0.1, memory: 16MiB}\n")).Stderr, "database migration")
	b.Click("End")
	b.Do("end it", chromedp.Click("dialog button"))
	b.AwaitText("Ended the hold on new deploys.")
	b.AwaitText("All is well")
}

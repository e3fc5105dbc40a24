package browser

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
	"github.com/perigee-sched/perigee/internal/testsupport/gittest"
)

// A workflow and its pool come from Git. The pages show its waiting task, a change by hand, and a rejected commit.
func TestUI_ShowsRepositoriesPoolsAndTheQueue(t *testing.T) {
	t.Parallel()
	const job = "shop/test/report"
	const workflow = "job: " + job + `
kind: workflow
tasks:
  load: {pool: db, command: "true", resources: {cpus: 500, memory: 32MiB}}
`
	r := gittest.New(t)
	commit := r.Commit("Begin", map[string]string{
		"report.yaml": workflow, "pools.yaml": "pool: shop/db\nslots: 2\nstages: [test]\n",
	})
	settings := filepath.Join(t.TempDir(), "repositories.yaml")
	require.NoError(t, os.WriteFile(settings, []byte("shop: {url: '"+r.URL()+"', teams: [shop], every: 1h}\n"), 0o600))
	require.NoError(t, e2e.Shared.Open())
	s := e2e.Shared.OwnScheduler(t, "repository-pages", "--repositories-file", settings)
	w, b := e2e.NewWorld(t, s.URL), chromium.NewTab(t, s.URL)
	w.Must("repository", "check", "shop")
	w.AwaitDeployEnd(job, 1, api.DeploySucceeded)
	b.Open("/ui/repositories")
	b.AwaitText(commit[:12] + " Begin")
	b.Open("/ui/jobs/" + job + "/edit")
	b.AwaitText("Git owns this job. Edit report.yaml")

	b.Open("/ui/queue")
	b.AwaitText("None of your tasks")
	w.Must("run", job)
	b.AwaitText(job + " task load")
	require.NotContains(t, b.Text(), "report--load")
	b.Open("/ui/pools")
	b.AwaitText("shop/db\t1 of 2\t")
	b.AwaitText(job + " load") // the holder
	b.Click("Change")
	b.Fill("slots", "3")
	b.Do("set", chromedp.Click("dialog button"))
	b.AwaitText("shop/db\t1 of 3\t")
	b.AwaitText("\ttest\t") // the pool keeps its stages

	broken := r.Commit("Break", map[string]string{"report.yaml": workflow + "timeout: soon\n"})
	b.Open("/ui/repositories/shop")
	b.AwaitText("shop/db\tmodified")
	b.Click("Check now")
	b.Do("check", chromedp.Click("dialog button"))
	b.AwaitText("Checked shop.")
	b.AwaitText("report.yaml:5:")
	b.Open("/ui/jobs/" + job)
	b.AwaitText("from shop, report.yaml")
	b.AwaitText("commit " + broken[:8] + " was rejected")
	b.Open("/ui")
	b.Do("find the link", chromedp.WaitReady(`main [href="/ui/repositories/shop"]`))
}

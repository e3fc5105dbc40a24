package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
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
	require.NoError(t, shared.open())
	s := shared.ownScheduler(t, "repository-pages", "--repositories-file", settings)
	w, b := newWorld(t, s.url), browse(t, s.url)
	w.must("repository", "check", "shop")
	w.awaitDeployEnd(job, 1, api.DeploySucceeded)
	b.open("/ui/repositories")
	b.awaitText(commit[:12] + " Begin")
	b.open("/ui/jobs/" + job + "/edit")
	b.awaitText("Git owns this job. Edit report.yaml")

	b.open("/ui/queue")
	b.awaitText("None of your tasks")
	w.must("run", job)
	b.awaitText(job + " task load")
	require.NotContains(t, b.text(), "report--load")
	b.open("/ui/pools")
	b.awaitText("shop/db\t1 of 2\t")
	b.awaitText(job + " load") // the holder
	b.click("Change")
	b.fill("slots", "3")
	b.do("set", chromedp.Click("dialog button"))
	b.awaitText("shop/db\t1 of 3\t")
	require.Contains(t, b.text(), "\ttest\t", "the pool keeps its stages")

	broken := r.Commit("Break", map[string]string{"report.yaml": workflow + "timeout: soon\n"})
	b.open("/ui/repositories/shop")
	b.awaitText("shop/db\tmodified")
	b.click("Check now")
	b.do("check", chromedp.Click("dialog button"))
	b.awaitText("Checked shop: failing.")
	b.awaitText("report.yaml:5:")
	b.open("/ui/jobs/" + job)
	b.awaitText("from shop, report.yaml")
	b.awaitText("commit " + broken[:8] + " was rejected")
	b.open("/ui")
	b.do("find the link", chromedp.WaitReady(`main [href="/ui/repositories/shop"]`))
}

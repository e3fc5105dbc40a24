package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
)

const canaryWorker = `
job: JOB
kind: service
instances: 3
command: sleep 1000
resources: {cpus: 0.05, memory: 32MiB}
ready: {after: 0s}
stop: {drain: 0s}
env: {GIT_SHA: %s}
update: {strategy: canary, steps: [{instances: 1, manual: true}]}
`

func TestUI_FollowsAGroupAndKeepsAnOvertakenEdit(t *testing.T) {
	w := e2e.Begin(t)
	file := func(name, hash string) string { return w.JobFile(name, fmt.Sprintf(canaryWorker, hash)) }
	w.Must("deploy", file("first", "4be1c0f"), file("second", "4be1c0f"))
	page := "/ui/jobs/" + w.JobName("second")
	b := chromium.NewTab(t, w.URL)
	b.Open(page + "/edit")
	b.Do("start a draft", chromedp.SendKeys("[name=message]", "my edit"))

	b.Open(page)
	w.Must("deploy", "--detach", file("first", "9f86d08"), file("second", "9f86d08"))
	b.AwaitText("will deploy this job")
	b.Open("/ui/jobs")
	b.AwaitText("9f86d08 1 task")
	b.Open("/ui/jobs/" + w.JobName("first") + "/deploys/2")
	b.Do("open the group", chromedp.Click(`a[href*="deploy-groups"]`))
	b.AwaitText("in the order of their deploys")
	b.Click("Cancel and roll back")
	b.Do("confirm", chromedp.Click("dialog button.danger"))
	b.AwaitText("Cancelled the group.")
	b.AwaitText("rolled back")

	w.Must("scale", w.JobName("second"), "1")
	b.Open(page + "/edit")
	b.AwaitText("This is what you typed")
	b.Click("Show what would change")
	b.AwaitText("has changed since you opened the editor")
	b.Click("Compare my text with the new version")
	b.AwaitText("What deploying this would do")
	b.Click("Deploy")
	b.AwaitText("scaled from 1")
	b.AwaitText("3 of 3 instances are ready now")
}

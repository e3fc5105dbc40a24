package browser

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
)

// An operator retires a machine with a volume: the drain says what is in the way, and the page removes it.
func TestUI_RetiresAMachineWithAVolume(t *testing.T) {
	w := e2e.StartRacks(t)
	job := w.JobName("db")
	file := w.JobFile("db", `
job: JOB
kind: service
command: exec sleep 1000
ready: {after: 0s}
resources: {cpus: 0.1, memory: 32MiB}
volumes: [{name: data, path: data, size: 1GiB}]
`)
	require.Contains(t, w.CLI("plan", file).Stdout, "creates 1 volume named data, empty, of 1GiB")
	w.Must("deploy", file)
	page, err := w.Volumes(t.Context(), client.VolumeFilter{Job: job})
	require.NoError(t, err)
	old := page.Items[0]
	require.Contains(t, w.Must("volume", "show", old.ID), "1GiB, on the root disk")

	drain := w.CLI("agent", "drain", old.Host, "--reason", "old disk", "--detach")
	require.Contains(t, drain.Stderr, old.Describe()+" cannot move")
	require.Contains(t, w.Must("agent", "show", old.Host), "perigee volume abandon "+old.ID)
	require.Contains(t, w.CLI("volume", "abandon", old.ID).Stderr, "Pass --yes")
	require.Contains(t, w.CLI("volume", "remove", old.ID, "--yes").Stderr, job+" needs volume")

	b := chromium.NewTab(t, w.URL)
	b.Open("/ui/volumes?job=" + job)
	b.AwaitText("data of instance 0")
	b.AwaitText("%)")
	require.NotContains(t, b.Text(), "Remove", "the volume is in use")
	submit := func(action, confirmation, outcome string) {
		b.Open("/ui/volumes/do/" + action + "?volume=" + old.ID)
		b.Fill("confirm", confirmation)
		b.Do(action, chromedp.Click("main form button"))
		b.AwaitText(outcome)
	}
	submit("remove", "yes", "Type "+job+" exactly")
	submit("abandon", job, "abandoned by")
	require.NotContains(t, w.AwaitOnePerHost(job, 1), old.Host)

	w.Must("agent", "activate", old.Host)
	require.NotContains(t, w.Must("agent", "idle", "-o", "json"), `"host": "`+old.Host+`"`)
	submit("remove", job, "Started to remove")
	w.Await(job, "the machine is idle", func() bool {
		return strings.Contains(w.Must("agent", "idle", "-o", "json"), `"host": "`+old.Host+`"`)
	})
	require.NotContains(t, w.Must("volume", "list", job), old.ID)
}

package e2e

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
)

// An operator retires a machine with a volume: the drain says what is in the way, and the page removes it.
func TestUI_RetiresAMachineWithAVolume(t *testing.T) {
	w := startRacks(t)
	job := w.job("db")
	file := w.file("db", `
job: JOB
kind: service
command: exec sleep 1000
ready: {after: 0s}
resources: {cpus: 0.1, memory: 32MiB}
volumes: [{name: data, path: data, size: 1GiB}]
`)
	require.Contains(t, w.cli("plan", file).out, "creates 1 volume named data, empty, of 1GiB")
	w.must("deploy", file)
	page, err := w.Volumes(t.Context(), client.VolumeFilter{Job: job})
	require.NoError(t, err)
	old := page.Items[0]
	require.Contains(t, w.must("volume", "show", old.ID), "1GiB, on the root disk")

	drain := w.cli("agents", "drain", old.Host, "--reason", "old disk", "--detach")
	require.Contains(t, drain.errors, old.Describe()+" cannot move")
	require.Contains(t, w.must("agents", old.Host), "perigee volume abandon "+old.ID)
	require.Contains(t, w.cli("volume", "abandon", old.ID).errors, "Pass --yes")
	require.Contains(t, w.cli("volume", "remove", old.ID, "--yes").errors, job+" needs volume")

	b := browse(t, w.url)
	b.open("/ui/volumes?job=" + job)
	b.awaitText("data of instance 0")
	b.awaitText("%)")
	require.NotContains(t, b.text(), "Remove", "the volume is in use")
	submit := func(action, confirmation, outcome string) {
		b.open("/ui/volumes/do/" + action + "?volume=" + old.ID)
		b.fill("job", confirmation)
		b.do(action, chromedp.Click("main form button"))
		b.awaitText(outcome)
	}
	submit("remove", "yes", "must be "+job)
	submit("abandon", job, "abandoned by")
	require.NotContains(t, w.awaitOnePerHost(job, 1), old.Host)

	w.must("agents", "activate", old.Host)
	require.NotContains(t, w.must("agents", "idle", "-o", "json"), `"host": "`+old.Host+`"`)
	submit("remove", job, "is being removed")
	w.await(job, "the machine is idle", func() bool {
		return strings.Contains(w.must("agents", "idle", "-o", "json"), `"host": "`+old.Host+`"`)
	})
	require.NotContains(t, w.must("volume", "list", job), old.ID)
}

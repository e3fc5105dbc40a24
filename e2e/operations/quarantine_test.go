package operations

import (
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal/file"
)

// flagOf returns the value of one of the scheduler's flags.
func flagOf(s *e2e.Scheduler, name string) string { return s.Args[slices.Index(s.Args, name)+1] }

// skipReplay is a journal.Applier that ignores the journal's content.
type skipReplay struct{}

func (skipReplay) Record(string, []byte) error { return nil }
func (skipReplay) Past([]*record.Entry) error  { return nil }
func (skipReplay) Apply([]*record.Entry) error { return nil }

// dieInAStep simulates a leader that runs out of memory in a step for a job. No known input causes that, so it kills
// the scheduler, and appends the record that its watchdog would have written.
func dieInAStep(w *e2e.World, s *e2e.Scheduler, job string) {
	w.Helper()
	require.NoError(w, s.End(w.Ctx, syscall.SIGKILL))
	j, err := file.Open(strings.TrimPrefix(flagOf(s, "--journal-url"), "file://"), file.Options{})
	require.NoError(w, err)
	defer j.Close()
	next, err := j.Lead(w.Ctx, skipReplay{})
	require.NoError(w, err)
	now := time.Now().UnixMilli()
	suspect, err := proto.Marshal(&record.Quarantine{Kind: string(api.QuarantineJob), Name: job, At: now,
		Reason: "the leader died"})
	require.NoError(w, err)
	require.NoError(w, j.Append(w.Ctx, []*record.Entry{{Index: next.Index, Epoch: next.Epoch, At: now,
		Puts: []*record.Put{{Key: record.KeySuspect, Value: suspect}}}}))
}

func TestQuarantine_AfterTheLeaderDiedInAStep(t *testing.T) {
	w, s := e2e.BeginOwn(t, "quarantine")
	suspect, other := w.JobName("suspect"), w.JobName("other")
	service := strings.Replace(e2e.SleeperJob, "sleep", "exec sleep", 1) + "instances: 2\n"
	processes := func(job string, n int) (pids map[string]int) {
		w.Await(job, "its processes run", func() bool { pids = w.Processes(job); return len(pids) == n })
		return pids
	}
	w.Must("deploy", w.JobFile("suspect", service))
	w.Must("deploy", w.JobFile("other", service))
	suspects, others := processes(suspect, 2), processes(other, 2)
	dieInAStep(w, s, suspect)
	listen := strings.TrimPrefix(s.URL, "http://")
	require.NoError(t, s.Start(w.Ctx, listen))

	require.Regexp(t, suspect+` +job .* the leader died\n$`, w.Must("quarantine", "list"))
	doctor := func() string {
		return w.CLI("doctor", "--no-agents", "--config", os.DevNull, "--mesos-master", e2e.Shared.Master,
			"--api-listen", listen,
			"--journal-url", flagOf(s, "--journal-url")).Stdout
	}
	report := doctor()
	require.Contains(t, report, "job "+suspect+" is quarantined: the leader died")
	require.Contains(t, report, "`perigee quarantine remove "+suspect+"`")
	require.Contains(t, w.CLI("scale", suspect, "3").Stderr, suspect+" is quarantined, so nothing was changed")

	// One task of the quarantined job ends, and is not replaced. The other job is served as usual.
	ended := w.AllTasks(suspect)[0].ID
	require.NoError(t, syscall.Kill(suspects[ended], syscall.SIGKILL))
	delete(suspects, ended)
	processes(suspect, 1)
	w.Must("scale", other, "3")
	w.AwaitReady(other, 3)
	require.Subset(t, processes(other, 3), others)
	require.Equal(t, suspects, w.Processes(suspect))

	require.Contains(t, w.Must("quarantine", "remove", suspect), suspect+" is released")
	require.Equal(t, ended, w.AwaitFailure(suspect).ID)
	w.AwaitReady(suspect, 2)
	require.Subset(t, processes(suspect, 2), suspects)
	require.Subset(t, w.Processes(other), others)
	require.NotContains(t, doctor(), "is quarantined")
}

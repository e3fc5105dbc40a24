package httpapi_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// timedLine is a line of a log, with the time when it was written in seconds after begun.
type timedLine struct {
	at   float64
	line string
}

// writeLog writes a log like an executor, with the times of its lines.
func (m *mesos) writeLog(task, stream string, lines ...timedLine) {
	m.t.Helper()
	if m.begun.IsZero() { // shortly before the launch of its task; otherwise a merged log would not have to wait for it
		m.begun = time.Now().Add(-30 * time.Second).UTC().Truncate(time.Second)
	}
	var text strings.Builder
	var times []byte
	for _, l := range lines {
		times = append(times, binary.BigEndian.AppendUint64(nil, uint64(text.Len())<<16)[:6]...)
		at := m.begun.Add(time.Duration(l.at * float64(time.Second)))
		times = append(times, binary.BigEndian.AppendUint64(nil, uint64(at.UnixMilli())<<16)[:6]...)
		text.WriteString(l.line + "\n")
	}
	m.write(task, ".logs/"+stream+".0.times", string(times))
	m.write(task, ".logs/"+stream+".0", text.String())
}

// jobLog reads a job's log to its end, and returns each line as "0 stdout: text".
func (w *world) jobLog(job string, o client.JobLogOptions) (lines []string) {
	w.Helper()
	log, err := w.ReadJobLog(w.Context(), job, o)
	require.NoError(w, err)
	defer log.Close()
	for {
		l, err := log.Next()
		if err == io.EOF {
			return lines
		}
		require.NoError(w, err)
		lines = append(lines, lineText(l))
	}
}

func lineText(l *api.JobLogLine) string {
	who := l.Run
	if l.Instance != nil {
		who = fmt.Sprint(*l.Instance)
	}
	if l.Note != "" {
		return who + " " + l.Note
	}
	return fmt.Sprintf("%s %s: %s", who, l.Stream, l.Line)
}

// The lines of all instances and both streams are in the order in which they were written, each with its
// origin, and can be filtered.
func TestJobLog_MergesByTime(t *testing.T) { bubble.Run(t, testJobLog_MergesByTime) }
func testJobLog_MergesByTime(t *testing.T) {
	w := begin(t)
	const job = "web/devel/hello"
	w.put(job, service)
	tasks := w.awaitRunning(job, 2)
	w.mesos.writeLog(tasks[0].ID, "stdout", timedLine{1, "one"}, timedLine{4, "four"}, timedLine{6, "six"})
	w.mesos.writeLog(tasks[0].ID, "stderr", timedLine{2, "two failed"})
	w.mesos.writeLog(tasks[1].ID, "stdout", timedLine{3, "three"}, timedLine{5, "five FAILED"})
	zero, one := fmt.Sprint(*tasks[0].Instance), fmt.Sprint(*tasks[1].Instance)
	all := []string{
		zero + " stdout: one", zero + " stderr: two failed", one + " stdout: three", zero + " stdout: four",
		one + " stdout: five FAILED", zero + " stdout: six",
	}
	at := func(s float64) time.Time { return w.mesos.begun.Add(time.Duration(s * float64(time.Second))) }
	for name, c := range map[string]struct {
		o    client.JobLogOptions
		want []string
	}{
		"all":                    {client.JobLogOptions{Lines: -1}, all},
		"the last":               {client.JobLogOptions{Lines: 3}, all[3:]},
		"the last before a time": {client.JobLogOptions{Lines: 2, To: at(4.5)}, all[2:4]},
		"between times":          {client.JobLogOptions{Lines: -1, From: at(2), To: at(5)}, all[1:4]},
		"with a text":            {client.JobLogOptions{Lines: -1, Grep: "Failed"}, []string{all[1], all[4]}},
		"the last with a text":   {client.JobLogOptions{Lines: 1, Grep: "O"}, all[3:4]},
		"of stderr":              {client.JobLogOptions{Lines: -1, Stream: "stderr"}, all[1:2]},
		"of an instance": {client.JobLogOptions{Lines: -1, Instances: []int{*tasks[1].Instance}},
			[]string{all[2], all[4]}},
		"after a line": {client.JobLogOptions{Lines: -1,
			After: []string{tasks[0].ID + ":stdout:4", tasks[1].ID + ":stdout:-1"}}, all[3:]},
	} {
		require.Equal(t, c.want, w.jobLog(job, c.o), name)
	}
	a := w.do("GET", "/v1/jobs/"+job+"/log?lines=1", "")
	require.Equal(t,
		fmt.Sprintf(`{"time":"`+at(6).Format(time.RFC3339)+
			`","task":%q,"instance":%s,"host":"host-1","stream":"stdout","place":"13","line":"six"}`+"\n",
			tasks[0].ID, zero), a.body)
	w.do("GET", "/v1/jobs/"+job+"/log?after=nowhere", "").problem(http.StatusUnprocessableEntity)
	w.do("GET", "/v1/jobs/"+job+"/log?from=noon", "").problem(http.StatusUnprocessableEntity)
	w.do("GET", "/v1/jobs/web/devel/other/log", "").problem(http.StatusNotFound)
	require.Equal(t, all, w.jobLog(job, client.JobLogOptions{Lines: -1, Process: api.MainProcess}))
	_, err := w.ReadJobLog(w.Context(), job, client.JobLogOptions{Process: "nope"})
	require.ErrorContains(t, err, "have no process nope: they have main")
}

// A followed log continues with the task that replaces another, with a note about it.
func TestJobLog_FollowsTheTaskThatComesNext(t *testing.T) {
	bubble.Run(t, testJobLog_FollowsTheTaskThatComesNext)
}
func testJobLog_FollowsTheTaskThatComesNext(t *testing.T) {
	w := begin(t)
	const job = "web/devel/hello"
	w.put(job, strings.Replace(service, `"instances":2`, `"instances":1`, 1))
	first := w.awaitRunning(job, 1)[0].ID
	w.mesos.writeLog(first, "stdout", timedLine{1, "one"}, timedLine{2, "two"})
	log, err := w.ReadJobLog(w.Context(), job, client.JobLogOptions{Lines: 1, Follow: true})
	require.NoError(t, err)
	defer log.Close()
	next := func() string {
		t.Helper()
		l, err := log.Next()
		require.NoError(t, err)
		return lineText(l)
	}
	require.Equal(t, "0 stdout: two", next())
	w.mesos.writeLog(first, "stdout", timedLine{1, "one"}, timedLine{2, "two"}, timedLine{3, "three"})
	require.Equal(t, "0 stdout: three", next())

	_, err = w.RestartInstance(w.Context(), job, 0, "", client.WriteOptions{})
	require.NoError(t, err)
	var second string
	w.eventually("another task runs", func() bool {
		tasks := w.awaitRunning(job, 1)
		second = tasks[0].ID
		return second != first
	})
	w.mesos.writeLog(second, "stderr", timedLine{4, "back"})
	seen := []string{next(), next(), next()}
	require.Contains(t, seen, "0 task "+second+" started on host-1")
	require.Contains(t, seen, "0 stderr: back")
	require.Condition(t, func() bool {
		return slices.ContainsFunc(seen, func(s string) bool {
			return strings.HasPrefix(s, "0 task "+first+" ended: killed")
		})
	}, "%q", seen)
}

// Agents keep logs for longer than schedulers keep the tasks or the job.
func TestJobLog_OfAJobThatOnlyHistoryHas(t *testing.T) {
	bubble.Run(t, testJobLog_OfAJobThatOnlyHistoryHas)
}
func testJobLog_OfAJobThatOnlyHistoryHas(t *testing.T) {
	w := begin(t, withHistory)
	task, run := w.runAndRemove("etl/prod/load")
	w.mesos.writeLog(task, "stdout", timedLine{1, "old"})
	for _, lines := range []int{-1, 5} {
		require.Equal(t, []string{run + " stdout: old"},
			w.jobLog("etl/prod/load", client.JobLogOptions{Lines: lines, Runs: []string{run}}))
	}
}

// shortPages is a history in which one task fills a page.
type shortPages struct{ httpapi.History }

func (h shortPages) Tasks(ctx context.Context, f api.HistoryFilter) ([]*record.Task, string, error) {
	f.Limit = 1
	return h.History.Tasks(ctx, f)
}

func TestJobLog_OfARunBehindManyOthers(t *testing.T) {
	bubble.Run(t, testJobLog_OfARunBehindManyOthers)
}
func testJobLog_OfARunBehindManyOthers(t *testing.T) {
	const job = "etl/prod/load"
	w := begin(t, withHistory, func(w *world) { w.options.History = shortPages{w.options.History} })
	oldTask, oldRun := w.runAndRemove(job)
	bubble.Advance(time.Second)
	newTask, newRun := w.runAndRemove(job)
	w.mesos.writeLog(oldTask, "stdout", timedLine{1, "old"})
	w.mesos.writeLog(newTask, "stdout", timedLine{2, "new"})

	require.Equal(t, []string{oldRun + " stdout: old"},
		w.jobLog(job, client.JobLogOptions{Lines: -1, Runs: []string{oldRun}}))
	require.Equal(t, []string{newRun + " stdout: new"}, w.jobLog(job, client.JobLogOptions{Lines: 1}))
	require.Equal(t, []string{
		" the lines of older tasks are missing: name a run, or read the log of one task", newRun + " stdout: new",
	}, w.jobLog(job, client.JobLogOptions{Lines: -1}))
}

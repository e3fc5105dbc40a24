package tasklog

import (
	"bytes"
	"cmp"
	"context"
	endian "encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// fleet is a job with many instances, each on its own agent. The logs are too large to store: lines are
// generated when they are read.
type fleet struct {
	tasks       []*record.Task
	lines       int64 // in each log
	begun       time.Time
	hangs       string        // agent that does not respond
	cancelDelay time.Duration // how long a read there takes to end after it was cancelled
	mu          sync.Mutex
	busy        int
	maxInFlight int // maximum of concurrent requests
	requests    int
	served      int // bytes
}

const (
	fleetLine  = 64 // bytes
	fleetPause = 100 * time.Millisecond
)

func newFleet(tasks int, bytes int64) *fleet {
	f := &fleet{lines: bytes / fleetLine}
	f.begun = time.Now().Add(-time.Duration(f.lines) * fleetPause).Truncate(time.Second)
	for n := range tasks {
		f.tasks = append(f.tasks,
			&record.Task{Id: fmt.Sprintf("t-%d", n), Instance: uint32(n), Host: fmt.Sprintf("host-%d", n),
				AgentUrl: fmt.Sprintf("http://host-%d", n), State: record.TaskState_TASK_STATE_RUNNING,
				LaunchedAt: f.begun.UnixMilli()})
	}
	return f
}

func (f *fleet) Now() ([]*record.Task, bool)       { return f.tasks, false }
func (f *fleet) State(t *record.Task) *record.Task { return t }
func (f *fleet) Sandbox(t *record.Task) (Files, error) {
	return &fleetFiles{f, t}, nil
}

type fleetFiles struct {
	*fleet
	task *record.Task
}

func (f *fleetFiles) List(ctx context.Context, _ string) ([]api.File, error) {
	defer f.beginRequest(ctx, 0)()
	return []api.File{{Path: ".logs/stdout.0", Size: f.lines * fleetLine},
		{Path: ".logs/stdout.0.times", Size: f.lines * timeRecordSize}}, ctx.Err()
}

func (f *fleetFiles) Read(ctx context.Context, file string, offset, length int64) ([]byte, int64, error) {
	width, line := int64(fleetLine), func(i int64) []byte {
		return fmt.Appendf(nil, "%-*d\n", fleetLine-1, i)
	}
	if strings.HasSuffix(file, timesSuffix) {
		width, line = timeRecordSize, func(i int64) []byte {
			at := f.begun.Add(time.Duration(i)*fleetPause + time.Duration(f.task.Instance%100)*time.Millisecond)
			b := endian.BigEndian.AppendUint64(nil, uint64(i*fleetLine)<<16)[:6]
			return append(b, endian.BigEndian.AppendUint64(nil, uint64(at.UnixMilli())<<16)[:6]...)
		}
	}
	if offset < 0 {
		defer f.beginRequest(ctx, 0)()
		return nil, f.lines * width, ctx.Err()
	}
	from, to := Range(offset, length, f.lines*width)
	to = min(to, from+agentPage)
	var data []byte
	for i := from / width; i*width < to; i++ {
		data = append(data, line(i)...)
	}
	defer f.beginRequest(ctx, int(to-from))()
	return data[from%width:][:to-from], offset, ctx.Err()
}

// beginRequest counts a request and delays it.
func (f *fleetFiles) beginRequest(ctx context.Context, served int) func() {
	f.mu.Lock()
	f.busy++
	f.maxInFlight = max(f.maxInFlight, f.busy)
	f.requests++
	f.served += served
	f.mu.Unlock()
	if f.task.AgentUrl == f.hangs {
		<-ctx.Done()
		time.Sleep(f.cancelDelay)
	}
	return func() {
		f.mu.Lock()
		f.busy--
		f.mu.Unlock()
	}
}

// write writes the merged stdout of all tasks.
func (f *fleet) write(ctx context.Context, l JobLog, write func([]byte) bool) bool {
	l.Tasks, l.Initial, l.Stream, l.Heartbeat = f, f.tasks, api.LogStdout, time.Hour
	return l.Write(ctx, write)
}

// The last lines of 300 instances with 1 GiB of logs each take a few small reads per agent, with limited concurrency. A
// hanging agent is reported.
func TestJobLog_TheLastLinesOfManyLargeLogs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(300, 1<<30)
		f.hangs = f.tasks[7].AgentUrl
		var out bytes.Buffer
		require.True(t, f.write(t.Context(), JobLog{Lines: 1000}, func(b []byte) bool { out.Write(b); return true }))
		var times []time.Time
		var notes []string
		for text := range bytes.Lines(out.Bytes()) {
			var line api.JobLogLine
			require.NoError(t, json.Unmarshal(text, &line))
			if line.Note != "" {
				notes = append(notes, line.Host+" "+line.Note)
			} else {
				times = append(times, *line.Time)
			}
		}
		require.Len(t, times, 1000)
		require.True(t, slices.IsSortedFunc(times, time.Time.Compare))
		end := f.begun.Add(time.Duration(f.lines) * fleetPause)
		require.Less(t, end.Sub(times[0]), 4*fleetPause, "300 lines come each 0.1 s")
		require.Len(t, notes, 1)
		require.Contains(t, notes[0], "host-7 ")
		require.LessOrEqual(t, f.maxInFlight, maxReads+maxAgentReads)
		require.Less(t, f.requests, 15*300)
		require.Less(t, f.served, 300*(tailPage+4*timesPage*timeRecordSize+fleetLine*10))
	})
}

// With a short timeout, lines of other agents arrive long before the hanging agent is abandoned.
func TestJobLog_SlowAgentDoesNotBlockOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(3, 10<<10)
		f.hangs = f.tasks[1].AgentUrl
		began := time.Now()
		var out bytes.Buffer
		f.write(t.Context(), JobLog{Lines: 20, Follow: true, Timeout: 300 * time.Millisecond}, func(b []byte) bool {
			out.Write(b)
			return bytes.Count(out.Bytes(), []byte(`"stdout"`)) < 20
		})
		require.Less(t, time.Since(began), 500*time.Millisecond)
	})
}

// Every line of every instance appears once and in order, without waiting.
func TestJobLog_AllOfManyLogs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tasks := testtier.Size(25, 100)
		f := newFleet(tasks, 100<<10)
		began := time.Now()
		var last time.Time
		next := map[string]int{}
		require.True(t, f.write(t.Context(), JobLog{Lines: -1}, func(b []byte) bool {
			for text := range bytes.Lines(b) {
				var line api.JobLogLine
				require.NoError(t, json.Unmarshal(text, &line))
				require.Equal(t, strconv.Itoa(next[line.Task]), strings.TrimSpace(line.Line))
				require.False(t, line.Time.Before(last))
				next[line.Task]++
				last = *line.Time
			}
			return true
		}))
		require.Len(t, next, tasks)
		for _, n := range next {
			require.EqualValues(t, f.lines, n)
		}
		require.Zero(t, time.Since(began))
	})
}

// Logs are read only as fast as the client reads.
func TestJobLog_Backpressure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(300, 1<<30)
		ctx, cancel := context.WithCancel(t.Context())
		taken, stuck := 0, make(chan struct{})
		ended := make(chan bool)
		go func() {
			ended <- f.write(ctx, JobLog{Lines: -1}, func(b []byte) bool {
				if taken += len(b); taken > 10<<20 {
					close(stuck)
					<-ctx.Done()
					return false
				}
				return true
			})
		}()
		<-stuck
		synctest.Wait()
		f.mu.Lock()
		served := f.served
		f.mu.Unlock()
		cancel()
		require.False(t, <-ended)
		require.Less(t, served, taken+2*pagesMemory)
	})
}

// When the client leaves, the log ends after its reads have.
func TestJobLog_LeavesNoReadsBehind(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(3, 10<<10)
		f.hangs, f.cancelDelay = f.tasks[1].AgentUrl, time.Second
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.False(t, f.write(ctx, JobLog{Lines: -1, Follow: true}, func([]byte) bool { return true }))
		f.mu.Lock()
		defer f.mu.Unlock()
		require.Zero(t, f.busy)
	})
}

// Each agent of a job that writes nothing is polled about once a second.
func TestJobLog_FollowingManyQuietTasksIsCheap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(300, fleetLine)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.False(t, f.write(ctx, JobLog{Lines: -1, Follow: true}, func([]byte) bool { return true }))
		f.mu.Lock()
		defer f.mu.Unlock()
		require.Greater(t, f.requests, 300*30)
		require.Less(t, f.requests, 300*70)
	})
}

// The reader learns of a retry while lines of the failed attempt are still unread.
func TestJobLog_RetryStartsAfterTheLastLineOfTheAttemptBefore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(2, fleetLine)
		for _, task := range f.tasks {
			task.Run, task.Instance = "run", 0
			task.State, task.EndedAt = record.TaskState_TASK_STATE_FAILED, task.LaunchedAt
		}
		l := JobLog{Tasks: f, Initial: f.tasks[:1], Stream: api.LogStdout, Lines: -1, Follow: true, Heartbeat: time.Hour}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var got []string
		l.Write(ctx, func(b []byte) bool {
			for text := range bytes.Lines(b) {
				var line api.JobLogLine
				require.NoError(t, json.Unmarshal(text, &line))
				got = append(got, line.Note+strings.TrimSpace(line.Line))
			}
			return true
		})
		require.Equal(t,
			[]string{"0", "task t-0 ended: failed", "task t-1 started on host-1", "0", "task t-1 ended: failed"}, got)
	})
}

// After a rollback, the log of a healthy service ends with its own lines, not with the end of the failed task.
func TestJobLog_NotesTheEndOfATaskAtItsTime(t *testing.T) {
	t.Parallel()
	for _, lastLines := range []int{-1, 100} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(2, fleetLine)
			f.begun = f.begun.Add(-time.Minute)
			failed, healthy := f.tasks[0], f.tasks[1]
			failed.State, failed.EndedAt = record.TaskState_TASK_STATE_FAILED, f.begun.UnixMilli()+10
			healthy.Instance = 50 // writes 50 ms after the other
			failed.LaunchedAt, healthy.LaunchedAt = f.begun.UnixMilli(), f.begun.UnixMilli()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var got []string
			f.write(ctx, JobLog{Lines: lastLines, Follow: true}, func(b []byte) bool {
				for text := range bytes.Lines(b) {
					var line api.JobLogLine
					require.NoError(t, json.Unmarshal(text, &line))
					got = append(got, cmp.Or(line.Note, "line of "+line.Task))
				}
				return true
			})
			require.Equal(t, []string{"line of t-0", "task t-0 ended: failed", "line of t-1"}, got)
		})
	}
}

// BenchmarkJobLog merges 300 logs from the beginning.
func BenchmarkJobLog(b *testing.B) {
	lines := int64(0)
	for b.Loop() {
		f := newFleet(300, 256<<10)
		if !f.write(b.Context(), JobLog{Lines: -1}, func([]byte) bool { return true }) {
			b.Fatal("it broke off")
		}
		lines += 300 * f.lines
	}
	b.SetBytes(300 * 256 << 10)
	b.ReportMetric(float64(lines)/b.Elapsed().Seconds(), "lines/s")
}

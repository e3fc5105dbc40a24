package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/paging"
)

// jobLogReader prints a log that the scheduler merges from the tasks of a job, or of one of its instances or runs.
type jobLogReader struct {
	*logReader
	job        string
	withPrefix bool // whether lines start with their instance or run
	quiet      bool // whether to omit the notes that a task has started or ended
	options    client.JobLogOptions
	positions  map[string]string     // where to continue the logs of tasks, by TASK:STREAM
	writers    map[string]*logWriter // by TASK:STREAM
	printed    int                   // how many lines
}

// jobReader returns a reader for the selected lines, in the order in which they were written.
func (r *logReader) jobReader(t target, o client.JobLogOptions) *jobLogReader {
	if n, instance := t.instance(); instance {
		o.Instances = []int{n}
	} else if t.isRun() {
		o.Runs = []string{t.rest}
	}
	o.Process = r.process
	if len(r.streams) == 1 {
		o.Stream = r.streams[0]
	}
	return &jobLogReader{
		logReader:  r,
		job:        t.job,
		withPrefix: t.rest == "",
		options:    o,
		positions:  map[string]string{},
		writers:    map[string]*logWriter{},
	}
}

// followJob follows the tasks that would be shown without -f, and all later ones.
func (r *logReader) followJob(ctx context.Context, t target) error {
	found, err := r.attempts(ctx, t)
	if err != nil {
		return err
	}
	// From applies to tasks that are not in positions, which are those that start later.
	j := r.jobReader(t, client.JobLogOptions{Lines: -1, Follow: true, From: r.now().Add(-time.Minute)})
	j.quiet = !j.withPrefix
	for i, a := range found {
		shown, err := r.chooseAttempt(ctx, a)
		if err != nil {
			return err
		}
		for k := range a {
			if a[k].EndedAt == nil {
				j.startAt(a[k].ID, "0")
			}
			if next := a[k].CreatedAt.Add(time.Millisecond); i+k == 0 || next.After(j.options.From) {
				j.options.From = next
			}
		}
		j.startAt(shown.ID, r.firstPosition())
	}
	return j.read(ctx)
}

func (j *jobLogReader) startAt(task, position string) {
	for _, stream := range j.streams {
		j.positions[task+":"+stream] = position
	}
}

// read prints the log until it ends.
func (j *jobLogReader) read(ctx context.Context) error {
	if j.options.Follow {
		return withReconnect(ctx, func() error { return j.print(ctx) })
	}
	if err := j.print(ctx); err != nil {
		return err
	}
	// The scheduler stops its search at the limit, so it does not know whether there are more.
	if limit := j.options.Lines; limit > 0 && j.printed >= limit {
		j.noteExtent(paging.Extent{Missing: []string{fmt.Sprintf(
			"%s may have more lines that match: these are the last %d, and %s", j.job, limit, paging.RaiseLimit)}})
	}
	return nil
}

// print prints lines until the log or the connection ends.
func (j *jobLogReader) print(ctx context.Context) error {
	j.options.After = nil
	for _, stream := range slices.Sorted(maps.Keys(j.positions)) {
		j.options.After = append(j.options.After, stream+":"+j.positions[stream])
	}
	log, err := j.client.ReadJobLog(ctx, j.job, j.options)
	if err != nil {
		return err
	}
	return copyLines(j.Out, log, j.add, func(out []byte) []byte {
		for _, key := range slices.Sorted(maps.Keys(j.writers)) {
			out = j.route(out, j.writers[key], nil)
		}
		return out
	})
}

// add appends the output for a line. Notes go to stderr instead.
func (j *jobLogReader) add(out []byte, l *api.JobLogLine) []byte {
	name := strings.TrimSuffix(j.job+"/"+l.Run, "/") // a note can be about the whole log
	if l.Instance != nil {
		name = fmt.Sprintf("%s/%d", j.job, *l.Instance)
	}
	if l.Note != "" {
		showsLifecycle := !j.isJSON() && !j.quiet
		if !l.Lifecycle || showsLifecycle { // the other notes say which lines are missing
			fmt.Fprintln(j.Err, j.paint(dim, plain.Line(name+": "+l.Note)))
		}
		if l.Ended { // after a reconnect, do not read this log again
			for _, stream := range j.streams {
				key := l.Task + ":" + stream
				if w := j.writers[key]; w != nil {
					out = j.route(out, w, nil)
				}
				delete(j.writers, key)
				delete(j.positions, key)
			}
			if next := l.Time.Add(time.Millisecond); next.After(j.options.From) {
				j.options.From = next
			}
		} else if l.Task != "" {
			for _, stream := range j.streams {
				j.positions[l.Task+":"+stream] = cmp.Or(j.positions[l.Task+":"+stream], "0")
			}
		}
		return out
	}
	key := l.Task + ":" + l.Stream
	if j.writers[key] == nil {
		j.writers[key] = j.streamWriter(j.writer(l.Task, name, j.withPrefix), l.Stream)
	}
	j.positions[key] = l.Place
	if !l.Partial {
		j.printed++
	}
	return j.route(out, j.writers[key], &l.LogLine)
}

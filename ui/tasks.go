package ui

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

const taskRoute = "/ui/tasks/{task}"

// taskPage shows one task.
type taskPage struct {
	*api.Task
	Path   string
	Output []streamTail
	Why    string // the reason why there is no output
	// Environment has the variables in the spec, without secrets.
	Environment []variable
	Usage       []resourceHour
	MeasuredAt  *time.Time         // of Usage
	Shares      []api.ProcessUsage // of Usage, by process
	*causes
	Problems []problem
}

// streamTail has the last lines of one stream.
type streamTail struct {
	Stream string
	Lines  []string
}

type variable struct {
	Name, Value string
}

// environmentOf returns the variables in a spec, without secrets.
func environmentOf(spec *api.Spec) (all []variable) {
	for _, name := range slices.Sorted(maps.Keys(spec.Env)) {
		all = append(all, variable{name, secret.MaskValue(name, spec.Env[name])})
	}
	return all
}

// controlSequence matches control sequences for colours, which only the log page shows.
var controlSequence = lazyregexp.New(`\x1b\[[0-9;?]*[A-Za-z]`)

// tailTimeout is how long a page waits for the agent that has the last lines.
const tailTimeout = time.Second

// lastLines returns the end of a task's logs, or why there is none if its agent does not have them.
func (v *visit) lastLines(task string) (all []streamTail, reason string) {
	ctx, cancel := context.WithTimeout(v.ctx(), tailTimeout)
	defer cancel()
	streams := []string{api.LogStdout, api.LogStderr}
	lines, errs := make([][]string, len(streams)), make([]error, len(streams))
	var wg sync.WaitGroup
	for i, stream := range streams {
		wg.Go(func() { lines[i], errs[i] = v.tail(ctx, task, stream) })
	}
	wg.Wait()
	for i, stream := range streams {
		if len(lines[i]) > 0 {
			all = append(all, streamTail{stream, lines[i]})
		}
	}
	switch err := cmp.Or(errs...); {
	case len(all) > 0 || err == nil:
		return all, ""
	case ctx.Err() != nil:
		return nil, "Its agent is not responding, so its output cannot be read now."
	default:
		return nil, sentence(problemText(err))
	}
}

// tail returns the last lines of one stream.
func (v *visit) tail(ctx context.Context, task, stream string) (lines []string, err error) {
	log, err := v.ReadLog(ctx, task, client.LogOptions{Stream: stream, Lines: tailLines})
	if err != nil {
		return nil, err
	}
	defer log.Close()
	for {
		line, err := log.Next()
		if errors.Is(err, io.EOF) {
			return lines, nil
		}
		if err != nil {
			return lines, err
		}
		lines = append(lines, controlSequence().ReplaceAllString(line.Line, ""))
	}
}

// filePage shows a directory or file in a task's sandbox.
type filePage struct {
	Task, Path, Up string
	Files          list[api.File]
	Text           string
	Shown, Size    int64
}

const (
	// tailLines is the number of log lines on a task's page.
	tailLines = 30
	// maxFileBytesShown is the maximum number of bytes of a file to show. The whole file can be downloaded.
	maxFileBytesShown = 256 << 10
)

func (s *Server) addTaskPages() {
	s.addPage(taskRoute, "task", func(v *visit) (string, any, error) {
		t, err := v.taskOrPast(v.arg("task"))
		if err != nil {
			return "", nil, err
		}
		p := &taskPage{Task: t, Path: pathOf("ui/tasks", t.ID)}
		if t.Host != "" {
			p.Output, p.Why = v.lastLines(t.ID)
		}
		if t.EndedAt == nil {
			u := v.loadUsage(client.UsageFilter{Task: t.ID, Points: true}).Use(t.ID)
			p.Usage = hourlyUsage(u)
			if u != nil {
				p.MeasuredAt, p.Shares = u.At, u.Processes
			}
		}
		if d, err := v.Deploy(v.ctx(), t.Job, t.Deploy); err == nil && d.Spec != nil { // else it is no longer kept
			p.Environment = environmentOf(d.Spec)
		}
		p.Problems = v.taskProblems(t)
		p.causes = causesOf(p.Problems)
		return t.ID, p, nil
	})
	s.addPage(taskRoute+"/output", "output", func(v *visit) (string, any, error) {
		t, err := v.taskOrPast(v.arg("task"))
		if err != nil {
			return "", nil, err
		}
		p := &taskPage{Task: t, Path: pathOf("ui/tasks", t.ID)}
		p.Output, p.Why = v.lastLines(t.ID)
		if len(p.Output) == 0 && p.Why == "" {
			p.Why = v.noOutputReason(*t)
		}
		return "Output of " + t.ID, p, nil
	})
	s.addPage(taskRoute+"/files", "files", func(v *visit) (string, any, error) {
		p := &filePage{Task: v.arg("task"), Path: v.query("path")}
		p.Up = parentDirectory(p.Path)
		var err error
		p.Files.Listed, err = readAll(func(string, int) (*api.Page[api.File], error) {
			files, err := v.AvailableFiles(v.ctx(), p.Task, p.Path)
			if err != nil {
				return nil, err
			}
			if files.Incomplete != "" {
				p.Files.Missing = []string{"This list is incomplete: " + files.Incomplete}
			}
			return &files.Page, nil
		})
		return "Files of " + p.Task, p, err
	})
	s.addPage(taskRoute+"/file", "file", func(v *visit) (string, any, error) {
		p := &filePage{Task: v.arg("task"), Path: v.query("path")}
		p.Up = parentDirectory(p.Path)
		c, err := v.ReadFile(v.ctx(), p.Task, p.Path, -maxFileBytesShown, -1)
		if err != nil {
			return "", nil, err
		}
		p.Text, p.Shown, p.Size = string(c.Data), int64(len(c.Data)), c.Size
		return p.Path, p, nil
	})
	s.router.HandleFunc(taskRoute+"/download", s.download).Methods(http.MethodGet)
}

// parentDirectory returns the directory of a path in a sandbox; "" is the sandbox itself.
func parentDirectory(file string) string {
	return strings.TrimPrefix(path.Dir(path.Clean("/"+file)), "/")
}

// taskOrPast returns a live task, or else one from history.
func (v *visit) taskOrPast(id string) (*api.Task, error) {
	t, err := v.Task(v.ctx(), id)
	if isNotFound(err) {
		return v.PastTask(v.ctx(), id)
	}
	return t, err
}

// download sends a file from a sandbox as a download, never as a page.
func (s *Server) download(w http.ResponseWriter, r *http.Request) {
	v, err := s.newVisit(r)
	if err != nil {
		s.fail(w, r, err)
		return
	}
	file, err := v.DownloadFile(r.Context(), v.arg("task"), v.query("path"))
	if err != nil {
		s.fail(w, r, err)
		return
	}
	defer file.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", "attachment; filename*=UTF-8''"+url.PathEscape(path.Base(v.query("path"))))
	if _, err := io.Copy(w, file); err != nil {
		panic(http.ErrAbortHandler) // abort, so that an incomplete download does not look complete
	}
}

func isNotFound(err error) bool { return hasStatus(err, http.StatusNotFound) }

func hasStatus(err error, status int) bool {
	var p *api.Problem
	return errors.As(err, &p) && p.Status == status
}

// Share formats the resource usage of a process, or returns "" if it is unknown.
func (t *taskPage) Share(name string) string {
	for _, u := range t.Shares {
		if u.Name == name {
			return fmt.Sprintf("%.2f CPUs, %s", u.CPUs, formatBytes(u.Memory))
		}
	}
	return ""
}

// Where returns the instance or run that the task executes.
func (t *taskPage) Where() string {
	if t.Instance != nil {
		return fmt.Sprintf("instance %d", *t.Instance)
	}
	return "run " + t.Run
}

// LogsPath returns the path of the log page for the task's instance or run.
func (t *taskPage) LogsPath() string {
	path := pathOf("ui/jobs", t.Job, "logs")
	if t.Instance != nil {
		return path + fmt.Sprintf("?instance=%d", *t.Instance)
	}
	return path + "?run=" + url.QueryEscape(t.Run)
}

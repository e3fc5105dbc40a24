package endpoints

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/google/renameio/v2"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/discovery/render"
)

// Writer rewrites a file whenever its content changes, and then runs a command.
type Writer struct {
	Template *render.Template
	// File to write. With {team}, {stage}, {name} or {port} in its name, each job or port has its own.
	File string
	// Command for /bin/sh, "" for none. Changes during a run are covered by one more run. Failures are
	// retried with growing delays.
	Command string
	// Output receives the command's output.
	Output io.Writer
	// Report reports changes and errors.
	Report func(string)
	// State records whether the command has yet to succeed. By default it exists only in memory.
	State *State

	services []render.Service
	seen     map[string]bool // files that this process has written or checked
	stale    bool            // the file has to be written
	due      bool            // the command has to run
	running  bool            // the command runs
	failures int             // consecutive
}

// Delays between retries, and the time limit of a command.
const (
	minRetryDelay  = time.Second
	maxRetryDelay  = 30 * time.Second
	commandTimeout = time.Minute
)

// Run writes the services of each update until ctx ends. It then waits for a running command.
func (w *Writer) Run(ctx context.Context, updates <-chan []render.Service) {
	w.init()
	w.due = w.Command != "" && w.State.Due
	ended := make(chan error, 1)
	var retryTimer <-chan time.Time // nil unless something failed
	for {
		if retryTimer == nil {
			if w.stale {
				retryTimer = w.scheduleRetry(w.write())
			}
			if w.due && !w.running {
				w.due, w.running = false, true
				go func() { ended <- w.runCommand(context.Background()) }()
			}
		}
		select {
		case <-ctx.Done():
			if w.running {
				w.recordResult(<-ended)
			}
			return
		case w.services = <-updates:
			w.stale, retryTimer = true, nil
		case <-retryTimer:
			retryTimer = nil
		case err := <-ended:
			w.recordResult(err)
			retryTimer = w.scheduleRetry(err)
		}
	}
}

func (w *Writer) init() {
	if w.State == nil {
		w.State = new(State)
	}
	w.seen = map[string]bool{}
}

// recordResult records the result of the command. It stays due until it succeeds after the last change.
func (w *Writer) recordResult(err error) {
	w.running = false
	w.due = w.due || err != nil
	w.State.setDue(w.due)
}

// scheduleRetry reports an error, and returns a channel that fires when it is time to retry. It returns nil if
// there was no error.
func (w *Writer) scheduleRetry(err error) <-chan time.Time {
	if err == nil {
		if !w.due {
			w.failures = 0
		}
		return nil
	}
	w.failures++
	delay := retry.Backoff{Min: minRetryDelay, Max: maxRetryDelay}.Delay(w.failures)
	w.Report(fmt.Sprintf("%v; retrying in %s", err, delay))
	return time.After(delay)
}

// write updates the files.
func (w *Writer) write() error {
	messages, omitted, err := w.writeAll()
	for _, file := range messages {
		w.Report(file)
	}
	if len(messages) > 0 {
		w.due = w.Command != ""
	}
	if omitted != "" {
		err = errors.Join(errors.New(omitted), err)
	}
	if err == nil {
		w.stale = false
	}
	return err
}

// writeAll writes every file whose content has changed, also if others fail. It returns a message for each
// written file, and one about omitted instances.
func (w *Writer) writeAll() (messages []string, omitted string, err error) {
	var errs []error
	files := w.files()
	lookup := w.Template.LookupFor(w.services)
	for _, file := range slices.Sorted(maps.Keys(files)) {
		text, left, err := w.Template.RenderWith(files[file], lookup)
		omitted = cmp.Or(omitted, left)
		changed := false
		if err == nil {
			changed, err = w.replace(file, text)
		}
		if err != nil {
			errs = append(errs, err)
		}
		if changed {
			messages = append(messages, describeWrite(file, w.Template.Port, files[file]))
		}
	}
	if len(errs) == 0 {
		w.State.setWrote()
	}
	return messages, omitted, errors.Join(errs...)
}

// describeWrite describes a written file.
func describeWrite(file, port string, services []render.Service) string {
	n := 0
	for _, s := range services {
		n += len(render.FilterByPort(s.Endpoints, port))
	}
	if n == 1 {
		return fmt.Sprintf("wrote %s: 1 instance", file)
	}
	return fmt.Sprintf("wrote %s: %d instances", file, n)
}

// Once writes the files for the given services, and runs the command if a file has changed or the last
// run failed.
func (w *Writer) Once(services []render.Service) error {
	w.init()
	w.services = services
	_, omitted, err := w.writeAll()
	if omitted != "" {
		w.Report(omitted)
	}
	if err != nil || w.Command == "" || !w.State.Due {
		return err
	}
	err = w.runCommand(context.Background())
	w.recordResult(err)
	return err
}

// replace replaces a file atomically, and reports whether its content has changed.
func (w *Writer) replace(file string, content []byte) (changed bool, err error) {
	before, err := os.ReadFile(file)
	unchanged := err == nil && bytes.Equal(before, content)
	owned := w.State.Wrote || w.seen[file] || len(before) == 0 || bytes.HasPrefix(before, []byte(render.Header))
	if !unchanged && !owned {
		if err := w.backUp(file, before); err != nil {
			return false, err
		}
	}
	w.seen[file] = true
	if unchanged {
		return false, nil
	}
	if w.Command != "" {
		w.State.setDue(true)
	}
	if err := renameio.WriteFile(file, content, 0o644, renameio.WithExistingPermissions()); err != nil {
		return false, fmt.Errorf("write %s: %w", file, err)
	}
	return true, nil
}

// backUp copies a file that this command did not write. The copy is hidden, for routers that read all files in a
// folder.
func (w *Writer) backUp(file string, content []byte) error {
	c, err := os.CreateTemp(filepath.Dir(file), "."+filepath.Base(file)+".orig-*")
	if err == nil {
		_, err = c.Write(content)
		err = errors.Join(err, c.Close())
	}
	if err != nil {
		return fmt.Errorf("copy %s before it is replaced: %w", file, err)
	}
	w.Report(fmt.Sprintf("replacing %s, which perigee endpoint list did not write: its content is now in %s",
		file, c.Name()))
	return nil
}

// runCommand runs the command to completion, even while the Writer stops: an interrupted reload could leave half of a
// configuration.
func (w *Writer) runCommand(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	c := exec.CommandContext(ctx, "/bin/sh", "-c", w.Command)
	c.Stdout, c.Stderr, c.WaitDelay = w.Output, w.Output, time.Second
	// The time limit ends the shell and its children.
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	c.Cancel = func() error { return syscall.Kill(-c.Process.Pid, syscall.SIGKILL) }
	if err := c.Run(); err != nil {
		if ctx.Err() != nil {
			err = fmt.Errorf("it took longer than %s", commandTimeout)
		}
		return fmt.Errorf("run %q: %w", w.Command, err)
	}
	return nil
}

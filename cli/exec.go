package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
)

func execCommand(a *app) *cobra.Command {
	var reason, process string
	var tty bool
	c := &cobra.Command{
		Use: "exec JOB[/INSTANCE|/RUN]|TASK [-- COMMAND]", Aliases: []string{"ssh"},
		Short: "Run a shell or another command inside of a task",
		Args:  cobra.MinimumNArgs(1),
		Long: `Runs a command beside the processes of a running task: as the same user, in the same
directory and with the same environment. It counts towards the task's limits. Without a
command, it runs sh. The job's name is enough if it has only one running task. During a
deploy, an instance can have two tasks: exec then uses the one that is ready, and names both.

On a terminal, the command has one too, and Ctrl-C goes to the command. In scripts and
pipes, it gets stdin, stdout and stderr as they are. The exit status is the command's.
Processes that it leaves running are killed, even with nohup or setsid. The command is also
killed if the connection is lost or the task ends.

The audit log has your command, but not what you type into it. In production stages, this
needs the role operator and a --reason.`,
		Example: "  perigee exec web/devel/hello/0\n  perigee exec web/devel/hello/0 -- ps aux\n" +
			"  perigee exec --reason 'stuck since 3 am' web/prod/hello/0 -- jstack 1 > threads",
		ValidArgsFunction: completeFirst(a, taskNames),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			t, err := parseTarget(args[0])
			if err != nil {
				return err
			}
			task, err := runningTask(cmd.Context(), a.output, c, t)
			if err != nil {
				return err
			}
			command, err := commandOrShell(args[1:])
			if err != nil {
				return err
			}
			return a.exec(false, func(s client.ExecStreams) (int, error) {
				e := api.Exec{Command: command, Process: process, Reason: reason, Terminal: s.Sizes != nil}
				if tty && !e.Terminal {
					a.warn("-t has no effect: stdin or stdout is not a terminal")
				}
				return c.Exec(cmd.Context(), task, e, s)
			})
		}),
	}
	c.Flags().StringVar(&reason, "reason", "", "reason, recorded in the audit log")
	c.Flags().StringVar(&process, "process", "", "run beside the sidecar with this name, in its image")
	// Accept -i and -t: other tools need them for behavior that is the default here.
	c.Flags().BoolP("interactive", "i", false, "")
	c.Flags().BoolVarP(&tty, "tty", "t", false, "")
	must(errors.Join(c.Flags().MarkHidden("interactive"), c.Flags().MarkHidden("tty")))
	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return exit.Usagef("%w; flags of the command that you want to run come after --: `perigee exec JOB/0 -- ls -l`",
			explainFlagError(c, err))
	})
	return c
}

// commandOrShell returns args, or sh if there are none. It rejects invalid UTF-8, which JSON would silently replace.
func commandOrShell(args []string) ([]string, error) {
	if len(args) == 0 {
		return []string{"sh"}, nil
	}
	for _, arg := range args {
		if !utf8.ValidString(arg) {
			return nil, exit.Usagef("the argument %q is not valid UTF-8: pass it on stdin, as with `xargs -0`", arg)
		}
	}
	return args, nil
}

// exec runs a command, and returns its exit status as an error. If it waits for a task, the terminal stays
// as it is until then, so that Ctrl-C ends the wait.
func (a *app) exec(waits bool, run func(client.ExecStreams) (status int, err error)) error {
	streams := client.ExecStreams{In: a.In, Out: a.Out, Err: a.Err}
	if a.terminal && isTerminal(a.In) {
		in := a.In.(*os.File)
		oldState, err := term.GetState(int(in.Fd()))
		if err != nil {
			return fmt.Errorf("prepare the terminal: %w", err)
		}
		defer term.Restore(int(in.Fd()), oldState)
		raw := &rawTerminal{File: in}
		defer raw.once.Do(func() {})
		streams.In = raw
		if !waits {
			raw.begin()
		}
		sizes, stop := watchTerminalSize(in)
		defer stop()
		streams.Sizes = sizes
	}
	status, err := run(streams)
	if err == nil && status != 0 {
		return &exit.Error{Code: status, Err: errors.New("the command failed"), Quiet: true}
	}
	return err
}

// rawTerminal is a terminal that is in raw mode from its first Read on.
type rawTerminal struct {
	*os.File
	once sync.Once
}

func (t *rawTerminal) begin() { t.once.Do(func() { _, _ = term.MakeRaw(int(t.Fd())) }) }

func (t *rawTerminal) Read(p []byte) (int, error) {
	t.begin()
	return t.File.Read(p)
}

// watchTerminalSize sends the size of a terminal, and its new size after each resize, until stop is called.
func watchTerminalSize(terminal *os.File) (sizes chan api.TerminalSize, stop func()) {
	changed := make(chan os.Signal, 1)
	signal.Notify(changed, syscall.SIGWINCH)
	changed <- syscall.SIGWINCH
	sizes, done := make(chan api.TerminalSize), make(chan struct{})
	go func() {
		for {
			select {
			case <-changed:
			case <-done:
				return
			}
			width, height, err := term.GetSize(int(terminal.Fd()))
			if err != nil {
				continue
			}
			select {
			case sizes <- api.TerminalSize{Columns: uint16(width), Rows: uint16(height)}:
			case <-done:
				return
			}
		}
	}()
	return sizes, func() { signal.Stop(changed); close(done) }
}

// runningTask resolves a target to a task ID. If that task is not running, the scheduler reports the reason.
func runningTask(ctx context.Context, o *output, c *client.Client, t target) (string, error) {
	if t.task != "" {
		return t.task, nil
	}
	if t.isRun() {
		run, err := c.Run(ctx, t.job, t.rest)
		if err != nil {
			return "", err
		}
		if run.Task == "" {
			return "", exit.NotFoundf("run %s of %s has no task: it %s", run.ID, t.job, runStatePhrase(run.State))
		}
		return run.Task, nil
	}
	tasks, err := tasksOfJob(ctx, c, t.job, false)
	if err != nil {
		return "", err
	}
	n, instance := t.instance()
	tasks = slices.DeleteFunc(tasks, func(t api.Task) bool {
		return t.State != "running" || instance && (t.Instance == nil || *t.Instance != n)
	})
	switch {
	case len(tasks) == 1:
		return tasks[0].ID, nil
	case len(tasks) > 1 && instance:
		return chooseServingTask(o, tasks), nil
	case instance:
		task, err := instanceTask(ctx, c, t, true)
		if err != nil {
			return "", err
		}
		return task.ID, nil
	}
	return "", wholeJobError(ctx, c, t.job,
		"name one of its instances, JOB/0, or a task; `perigee task list JOB` lists them",
		"name one of its runs, or a task; `perigee run list JOB` lists them")
}

// chooseServingTask returns the ID of the newest ready task of an instance that is being replaced, or else of its newest
// task. It warns of the choice. tasks are sorted oldest first.
func chooseServingTask(o *output, tasks []api.Task) string {
	chosen := tasks[len(tasks)-1]
	for _, t := range tasks {
		if t.Ready {
			chosen = t
		}
	}
	describe := func(t api.Task) string {
		readiness := "not ready"
		if t.Ready {
			readiness = "ready"
		}
		return fmt.Sprintf("%s (deploy %d, %s)", t.ID, t.Deploy, readiness)
	}
	var others []string
	for _, t := range tasks {
		if t.ID != chosen.ID {
			others = append(others, describe(t))
		}
	}
	o.warn(fmt.Sprintf("%s has %d running tasks; using %s. To use %s, pass its ID instead",
		targetName(&chosen), len(tasks), describe(chosen), strings.Join(others, " or ")))
	return chosen.ID
}

package executor

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/endpoints"
	"github.com/perigee-sched/perigee/executor/process"
)

const (
	// reloadInterval coalesces changes: nginx starts new workers for each reload.
	reloadInterval = time.Second
	// startupTime is how long a program whose checks have not passed gets no reload command, and a run no signal.
	// Waiting for the checks alone would not do, since they may need the new endpoints.
	startupTime = 10 * time.Second
	// reloadTimeout limits a reload command.
	reloadTimeout = time.Minute
	// reloadGrace is how long reloads must fail before that is reported.
	reloadGrace = 10 * time.Second
	// maxReloadOutput limits the output of a command that a problem quotes, in bytes.
	maxReloadOutput = 300

	reloadSubject = "on_change"
)

// reload is an on_change, which several files may share.
type reload struct {
	*api.Reload
	*endpoints.Reaction
}

// reloadFor returns the reload of a file, or nil if spec is.
func (e *endpointFiles) reloadFor(spec *api.Reload) *reload {
	if spec == nil {
		return nil
	}
	for _, r := range e.reloads {
		if reflect.DeepEqual(r.Reload, spec) {
			return r
		}
	}
	r := &reload{spec, endpoints.NewReaction()}
	e.reloads = append(e.reloads, r)
	return r
}

// reloadDelay returns the longest time for which a new main process gets no reload. Runtimes such as Go's and the JVM
// catch signals from the start, but exit on them until the program has installed its own handler. So a signal waits
// for most of the time that the program has for its start. isLimited is false if only its trial ends the wait.
func reloadDelay(spec *api.Spec, r *api.Reload) (delay time.Duration, isLimited bool) {
	isSignal, isService := r.Signal != "", spec.Kind == api.KindService
	switch {
	case isSignal && spec.HasChecks():
		startup := api.DefaultHealthStartup
		if spec.Health != nil {
			startup = spec.Health.Startup
		}
		return startup.Std() * 3 / 4, true
	case spec.HasChecks() || !isService:
		return startupTime, true
	}
	return min(max(spec.Ready.After.Std(), reloadInterval), startupTime), !isSignal
}

// awaitStart waits until the main process may get a reload, and reports false if ctx is done first.
func (t *task) awaitStart(ctx context.Context, r *api.Reload) bool {
	var timeout <-chan time.Time
	if delay, isLimited := reloadDelay(&t.definition.Spec, r); isLimited {
		timeout = time.After(delay)
	}
	select {
	case <-t.mainReady:
	case <-t.endpointFiles.tried:
	case <-timeout:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// runReloads reloads the main process p after changes of its files, until ctx is done. template is for commands beside
// it.
func (t *task) runReloads(ctx context.Context, template process.Command, p *process.Process) {
	e := t.endpointFiles
	var reloading sync.WaitGroup
	for i, r := range e.reloads {
		subject := reloadSubject
		if i > 0 {
			subject += fmt.Sprintf(" %d", i+1)
		}
		reloading.Go(func() {
			if !t.awaitStart(ctx, r.Reload) {
				return
			}
			r.Run(ctx, reloadInterval, func() error {
				err := t.reload(ctx, r.Reload, template, p)
				if ctx.Err() == nil {
					e.problems.Note(subject, err, reloadGrace)
					t.releaseIdleMemory()
				}
				return err
			})
		})
	}
	reloading.Wait()
}

func (t *task) reload(ctx context.Context, r *api.Reload, c process.Command, p *process.Process) error {
	if signal, isSignal := process.ParseSignal(r.Signal); isSignal {
		return t.endpointFiles.sendSignal(p, signal)
	}
	if err := (invocation{line: r.Command, entrypoint: r.Args}).apply(&c, nil); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, reloadTimeout, fmt.Errorf("it took longer than %s", reloadTimeout))
	defer cancel()
	exit, output, err := t.children.Output(ctx, c, maxReloadOutput)
	switch {
	case err != nil:
		return fmt.Errorf("the command has failed: %w", err)
	case !exit.OK() && len(bytes.TrimSpace(output)) == 0:
		return fmt.Errorf("the command %s", exit)
	case !exit.OK():
		return fmt.Errorf("the command %s: %s", exit, strings.Join(strings.Fields(string(output)), " "))
	}
	log.Print("ran the command of on_change")
	return nil
}

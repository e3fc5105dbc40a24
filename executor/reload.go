package executor

import (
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
	// startupTime is how long a program whose checks have not passed gets no reload. Runtimes such as Go's and the
	// JVM catch signals from the start, but exit on them until the program has installed its own handler. Waiting for
	// the checks alone would not do, since they may need the new endpoints.
	startupTime = 10 * time.Second
	// reloadTimeout limits a reload command.
	reloadTimeout = time.Minute
	// reloadGrace is how long reloads must fail before that is reported.
	reloadGrace = 10 * time.Second
	// maxReloadOutput limits the output of a command that a problem quotes, in bytes.
	maxReloadOutput = 300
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

// reloadDelay returns the longest time for which a new main process gets no reload.
func reloadDelay(spec *api.Spec) time.Duration {
	if spec.Health != nil || spec.Ready == nil || spec.Ready.HasCheck() {
		return startupTime
	}
	return min(max(spec.Ready.After.Std(), reloadInterval), startupTime)
}

// runReloads reloads the main process p after changes of its files, until ctx is done. template is for commands beside it.
func (t *task) runReloads(ctx context.Context, template process.Command, p *process.Process) {
	select {
	case <-t.mainReady:
	case <-time.After(reloadDelay(&t.definition.Spec)):
	case <-ctx.Done():
		return
	}
	e := t.endpointFiles
	var reloading sync.WaitGroup
	for i, r := range e.reloads {
		subject := "on_change"
		if i > 0 {
			subject = fmt.Sprintf("on_change %d", i+1)
		}
		reloading.Go(func() {
			r.Run(ctx, reloadInterval, func() error {
				err := t.reload(ctx, r.Reload, template, p)
				if ctx.Err() == nil {
					e.problems.Note(subject, err, reloadGrace)
				}
				return err
			})
		})
	}
	reloading.Wait()
}

func (t *task) reload(ctx context.Context, r *api.Reload, c process.Command, p *process.Process) error {
	if signal, isSignal := process.ParseSignal(r.Signal); isSignal {
		if !t.endpointFiles.sendSignal(p, signal) {
			return fmt.Errorf("the main process does not handle %s, which would end it", r.Signal)
		}
		log.Printf("sent %s", r.Signal)
		return nil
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
	case !exit.OK():
		return fmt.Errorf("the command %s: %s", exit, strings.Join(strings.Fields(string(output)), " "))
	}
	log.Print("ran the command of on_change")
	return nil
}

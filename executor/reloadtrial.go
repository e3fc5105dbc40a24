package executor

import (
	"context"
	"log"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/retry"
)

// Whether a program in Go or Java handles a signal shows only when it gets one. If it does not, a deploy should fail,
// and not a later change of endpoints end all instances at once. So a service gets the signals of on_change once
// before it first counts as ready: that is their trial.

const (
	// trialTime is how long a program must outlive a signal.
	trialTime = time.Second
	// earliestTrial is how long a program without checks has at least to install its handlers.
	earliestTrial = time.Second
)

// sentSignal is a signal of on_change that the main process has got.
type sentSignal struct {
	signal syscall.Signal
	at     time.Time
}

// sendSignal signals the main process p if that catches the signal, and reports whether it has.
func (e *endpointFiles) sendSignal(p *process.Process, signal syscall.Signal) bool {
	isSent := p.SignalHandlers(signal)
	if isSent {
		e.lastSignal.Store(&sentSignal{signal, time.Now()})
	}
	return isSent
}

func (t *task) needsSignalTrial() bool {
	return t.endpointFiles != nil && t.definition.Spec.Kind == api.KindService &&
		slices.ContainsFunc(t.endpointFiles.reloads, func(r *reload) bool { return r.Signal != "" })
}

// survivesSignals is the trial of the main process p.
func (t *task) survivesSignals(p *process.Process) bool {
	if !t.needsSignalTrial() {
		return true
	}
	isSent := false
	for _, r := range t.endpointFiles.reloads {
		if signal, isSignal := process.ParseSignal(r.Signal); isSignal && t.endpointFiles.sendSignal(p, signal) {
			log.Printf("sent %s, to check that the program survives its on_change", r.Signal)
			isSent = true
		}
	}
	return !isSent || outlives(context.Background(), p, trialTime)
}

// timeSignalTrial starts the trial of a service without checks, which is ready once it has been reported as running for
// ready.after. If that is too short for the trial, it waits for the difference. It reports false if the task has ended
// meanwhile.
func (t *task) timeSignalTrial(ctx context.Context, p *process.Process, start func(func())) bool {
	spec := &t.definition.Spec
	if !t.needsSignalTrial() || spec.HasChecks() {
		return true
	}
	readyAfter := spec.Ready.After.Std()
	trialAt := max(readyAfter-trialTime, earliestTrial)
	start(func() {
		if retry.Sleep(ctx, trialAt) == nil {
			t.survivesSignals(p)
		}
	})
	return outlives(ctx, p, trialAt+trialTime-readyAfter)
}

// outlives waits for a time, and reports false if p ends or ctx is done before.
func outlives(ctx context.Context, p *process.Process, d time.Duration) bool {
	select {
	case <-p.Done():
		return false
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// blameSignal names the signal of on_change in the outcome of a main process that has ended right after it.
func (t *task) blameSignal(o outcome) outcome {
	isSuccess := o.state == agent.Finished && t.definition.Spec.Kind != api.KindService
	if t.endpointFiles == nil || !o.selfExited || isSuccess {
		return o
	}
	if last := t.endpointFiles.lastSignal.Load(); last != nil && time.Since(last.at) < trialTime {
		o.message += ", on the " + unix.SignalName(last.signal) + " of on_change: let the program handle that signal, " +
			"or reload it with a command"
	}
	return o
}

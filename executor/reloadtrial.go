package executor

import (
	"context"
	"fmt"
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
	trialTime = 3 * time.Second
	// earliestTrial is how long a program has at least to install its handlers.
	earliestTrial = time.Second
	// maxShutdownTime is how long after a signal a service that exits with 0 may have taken it as a request to stop.
	maxShutdownTime = time.Minute
)

var handlerPolls = retry.Backoff{Min: 50 * time.Millisecond, Max: time.Second}

// sentSignal is a signal of on_change that the main process has got.
type sentSignal struct {
	signal syscall.Signal
	at     time.Time
}

// sendSignal signals the main process p if that catches the signal.
func (e *endpointFiles) sendSignal(p *process.Process, signal syscall.Signal) error {
	if !p.SignalHandlers(signal) {
		return unhandledError(signal)
	}
	e.lastSignal.Store(&sentSignal{signal, time.Now()})
	log.Printf("sent %s", unix.SignalName(signal))
	return nil
}

func unhandledError(signal syscall.Signal) error {
	return fmt.Errorf("the main process does not handle %s: install a handler, and in a script start the program "+
		"with exec", unix.SignalName(signal))
}

// trialSignals returns the signals that the task must survive before it is ready.
func (t *task) trialSignals() (signals []syscall.Signal) {
	if t.endpointFiles == nil || t.definition.Spec.Kind != api.KindService {
		return nil
	}
	for _, r := range t.endpointFiles.reloads {
		if signal, isSignal := process.ParseSignal(r.Signal); isSignal {
			signals = append(signals, signal)
		}
	}
	return signals
}

// awaitHandlers waits until the main process p has caught the signals for earliestTrial, as after a script has started
// the program. It calls onWait with the reason for a wait that lasts. Like the functions below, it reports false if the
// task ends first.
func (t *task) awaitHandlers(ctx context.Context, p *process.Process, onWait func(reason string)) bool {
	signals, began := t.trialSignals(), time.Now()
	for polls, wasHandled := 1, false; ; polls++ {
		i := slices.IndexFunc(signals, func(signal syscall.Signal) bool { return !p.Handles(signal) })
		pause := handlerPolls.Delay(polls)
		switch {
		case i < 0 && wasHandled:
			return true
		case i < 0:
			pause = earliestTrial
		case onWait != nil && time.Since(began) > slowSetupStep:
			reason := reloadSubject + ": " + unhandledError(signals[i]).Error()
			log.Print(reason)
			onWait(reason)
			onWait = nil
		}
		wasHandled = i < 0
		if !outlives(ctx, p, pause) {
			return false
		}
	}
}

// trySignals is the trial of the main process p.
func (t *task) trySignals(ctx context.Context, p *process.Process) bool {
	e := t.endpointFiles
	for _, signal := range t.trialSignals() {
		log.Printf("checking that the program survives the %s of on_change", unix.SignalName(signal))
		if err := e.sendSignal(p, signal); err != nil {
			return false
		}
	}
	if !outlives(ctx, p, trialTime) {
		return false
	}
	close(e.tried)
	return true
}

// trySignalsWhenHandled repeats the trial until the signals have reached a program. onWait may be nil.
func (t *task) trySignalsWhenHandled(ctx context.Context, p *process.Process, onWait func(reason string)) bool {
	for !t.trySignals(ctx, p) {
		if !t.awaitHandlers(ctx, p, onWait) {
			return false
		}
	}
	return true
}

// prepareTrialWithoutChecks returns when a service without checks may be reported as running. It is ready once
// ready.after has passed since, and its trial, which start runs, must be over by then.
func (t *task) prepareTrialWithoutChecks(ctx context.Context, p *process.Process, start func(func())) bool {
	spec := &t.definition.Spec
	if len(t.trialSignals()) == 0 || spec.HasChecks() {
		return true
	}
	reportWait := func(reason string) { t.report(agent.Starting, api.Report{Phase: api.PhasePrepare}, reason) }
	if !t.awaitHandlers(ctx, p, reportWait) {
		return false
	}
	readyAfter := spec.Ready.After.Std()
	trialAt := max(readyAfter-earliestTrial, 0)
	start(func() {
		if outlives(ctx, p, trialAt) {
			t.trySignalsWhenHandled(ctx, p, nil)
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
	if t.endpointFiles == nil || !o.selfExited {
		return o
	}
	period := trialTime
	if o.state == agent.Finished {
		if t.definition.Spec.Kind != api.KindService {
			return o
		}
		period = maxShutdownTime
	}
	if last := t.endpointFiles.lastSignal.Load(); last != nil && time.Since(last.at) < period {
		o.state = agent.Failed
		o.message += ", following the " + unix.SignalName(last.signal) + " of on_change. If that has ended it, let the " +
			"program handle the signal before it is ready, or reload it with a command"
	}
	return o
}

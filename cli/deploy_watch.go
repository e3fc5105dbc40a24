package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/layout"
)

// frameInterval is the minimum time between two updates of the terminal.
const frameInterval = 200 * time.Millisecond

// deployWatch shows a deploy until it ends or pauses because of a failure. On a terminal it redraws a
// live view; otherwise it prints lines.
type deployWatch struct {
	*output
	follow func(context.Context) iter.Seq2[*api.Deploy, error]
	// failureLog returns the last output of the task that failed. It may be nil.
	failureLog func(context.Context, *api.Deploy) []string

	view   rolloutView
	log    deployLog
	screen *layout.Screen // nil when printing lines
	silent bool
	// failureLogShown is set once the output of the task that made the deploy fail was shown.
	failureLogShown bool
}

// newDeployWatch returns a watch for a deploy, which should include its spec if possible. above has lines
// to show above the deploy, such as its group.
func newDeployWatch(o *output, c *client.Client, d *api.Deploy, above ...string) *deployWatch {
	w := &deployWatch{
		output: o,
		view:   rolloutView{output: o, spec: d.Spec, above: above},
		log:    deployLog{output: o, spec: d.Spec, shown: new(shownErrors)},
		screen: newScreen(o),
		silent: o.isJSON(),
	}
	job, number := d.Job, d.Number
	w.follow = func(ctx context.Context) iter.Seq2[*api.Deploy, error] { return c.FollowDeploy(ctx, job, number) }
	w.failureLog = func(ctx context.Context, d *api.Deploy) []string { return failedTaskLog(ctx, c, d) }
	return w
}

// deployUpdate is one message from a deploy's stream, or the reason for an interruption.
type deployUpdate struct {
	deploy *api.Deploy
	lost   error
	err    error
}

// run returns the deploy in its state when it ends or pauses because of a failure.
func (w *deployWatch) run(ctx context.Context) (*api.Deploy, error) {
	followCtx, stop := context.WithCancel(ctx)
	updates, ended := make(chan deployUpdate), make(chan struct{})
	send := func(u deployUpdate) {
		select {
		case updates <- u:
		case <-followCtx.Done():
		}
	}
	w.onDisconnect = func(err error) { send(deployUpdate{lost: err}) }
	go func() {
		defer close(ended)
		for d, err := range w.follow(followCtx) {
			send(deployUpdate{deploy: d, err: err})
		}
	}()
	defer func() { <-ended }()
	defer stop()
	defer w.screen.Close()
	defer func() {
		if ctx.Err() != nil { // the output continues below the live view
			w.screen.KeepFrame()
		}
	}()
	frames := time.NewTicker(frameInterval)
	defer frames.Stop()
	for {
		select {
		case u := <-updates:
			if u.err != nil {
				return nil, cmp.Or(ctx.Err(), u.err)
			}
			w.handleUpdate(ctx, u)
			if u.deploy != nil && isDecided(u.deploy) {
				return u.deploy, nil
			}
		case <-frames.C:
			w.print(w.log.longWaitLines())
			w.draw()
		case <-ended:
			return nil, cmp.Or(ctx.Err(), errors.New("the scheduler closed the stream before the deploy ended"))
		}
	}
}

// handleUpdate processes one message.
func (w *deployWatch) handleUpdate(ctx context.Context, u deployUpdate) {
	if u.lost != nil {
		if w.view.disconnectedAt.IsZero() {
			w.view.disconnectedAt = w.now()
			w.print([]progressLine{
				{text: fmt.Sprintf("no scheduler is reachable: %s; retrying", unreachableReason(u.lost))},
			})
		}
		return
	}
	w.view.update(u.deploy)
	w.print(w.log.observe(u.deploy))
	if w.screen != nil && u.deploy.State == api.DeployRollingBack && !w.failureLogShown {
		w.failureLogShown = true
		w.draw()
		for _, line := range withoutQuoted(w.failureLog(ctx, u.deploy), u.deploy.Diagnosis) {
			w.screen.QueueLine(line)
		}
	}
}

func (w *deployWatch) print(lines []progressLine) {
	for _, n := range lines {
		if !w.silent && (w.screen == nil || n.persistent) {
			w.screen.PrintLine(w.Out, w.clock(w.now())+"  "+n.text)
		}
	}
}

func (w *deployWatch) draw() {
	if w.screen != nil && w.view.deploy != nil {
		width, height := w.screen.Size()
		w.screen.Draw(w.view.frame(width, height))
	}
}

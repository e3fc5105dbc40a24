package executor

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
	"github.com/perigee-sched/perigee/executor/process"
)

const (
	// shutdownCallTimeout is the timeout of the HTTP shutdown call.
	shutdownCallTimeout = 5 * time.Second
	// killTimeout is how long processes may take to disappear after SIGKILL. Only processes stuck in the
	// kernel need any time.
	killTimeout = 5 * time.Second
	// logDrainTimeout is how long reading of the logs continues if a process that could not be killed still has
	// them open.
	logDrainTimeout = 2 * time.Second
)

// stop requests that the task stop. It does not wait, and may be called again with a shorter deadline.
func (t *task) stop(req stopRequest) {
	t.report(agent.Killing, api.Report{Phase: api.PhaseStop}, req.reason)
	t.applyDeadline(req)
	t.cancel(errStopped)
}

// applyDeadline shrinks the stop budget to the request's limits, allowing time for the HTTP shutdown call.
func (t *task) applyDeadline(req stopRequest) {
	var beforeTerm time.Duration
	if t.definition != nil && t.definition.Spec.Stop.HTTP != nil {
		beforeTerm = shutdownCallTimeout
	}
	t.budget.shrink(req, time.Now(), beforeTerm)
}

// stopProcess stops the main process: HTTP call, signal, grace period, SIGKILL. It returns a description of the
// result.
func (t *task) stopProcess(p *process.Process) string {
	t.applyDeadline(stopRequest{}) // without an earlier stop request, the grace period starts now
	t.callShutdown(p)
	return t.terminate(p)
}

// terminate stops a process group with its stop signal, and after the grace period with SIGKILL. If the process is
// stuck in the kernel, terminate returns before it has exited: it will run no more code, and must not block the task.
func (t *task) terminate(p *process.Process) string {
	signaledAt, signal := time.Now(), process.SignalName(p.StopSignal())
	gone := make(chan struct{})
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer close(gone)
		if err := p.Stop(ctx); err != nil {
			log.Print(err)
		}
	}()
	inTime := t.budget.wait(gone, signaledAt, 0)
	cancel()
	<-gone
	if inTime {
		return fmt.Sprintf("stopped: %s %s after %s",
			p.Exit(), api.Duration(roundDuration(time.Since(signaledAt))), signal)
	}
	if err := p.Kill(t.config.StuckTimeout); err != nil {
		return err.Error()
	}
	return fmt.Sprintf("killed: it was still running %s after %s",
		api.Duration(roundDuration(time.Since(signaledAt))), signal)
}

// stopSignal returns the job's signal, or else the image's. It returns 0 if neither has one. image may be nil.
func stopSignal(ofJob string, image *api.ImageConfig) (syscall.Signal, error) {
	text := ofJob
	if text == "" && image != nil {
		text = image.StopSignal
	}
	signal, ok := process.ParseSignal(text)
	if !ok && text != "" {
		return 0, fmt.Errorf("the image's STOPSIGNAL %q is not a signal: correct it in the Dockerfile", shorten(text))
	}
	return signal, nil
}

// callShutdown sends the job's HTTP shutdown request, if it has one and the main process runs.
func (t *task) callShutdown(p *process.Process) {
	call := t.definition.Spec.Stop.HTTP
	if call == nil || t.startedAt.IsZero() {
		return
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	called, done := make(chan struct{}), make(chan struct{})
	wg.Go(func() {
		defer close(called)
		if err := t.postShutdown(ctx, t.listenPorts()[call.Port], call.Path); err != nil {
			log.Printf("shutdown call: %v", err)
		}
	})
	wg.Go(func() { // the process may exit because of the call
		defer close(done)
		select {
		case <-called:
		case <-p.Done():
		}
	})
	t.budget.wait(done, time.Now(), shutdownCallTimeout)
}

func (t *task) postShutdown(ctx context.Context, port uint32, path string) error {
	target := "http://" + net.JoinHostPort("127.0.0.1", strconv.FormatUint(uint64(port), 10)) + api.EscapeQuery(path)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, target, nil)
	if err != nil {
		return err
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return t.dial(ctx, address) }
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}).Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	log.Printf("shutdown call: POST %s returned %s", target, resp.Status)
	return nil
}

// killRemaining kills all remaining processes of the task and closes their logs.
func (t *task) killRemaining() error {
	ctx, cancel := context.WithTimeout(context.Background(), killTimeout)
	defer cancel()
	killed, err := process.KillAll(ctx)
	if killed > 0 {
		log.Printf("killed %d processes left by the task", killed)
	}
	for _, logs := range t.activeLogs {
		if err := logs.Close(logDrainTimeout); err != nil {
			log.Printf("logs: %v", err)
		}
	}
	t.activeLogs = nil
	return err
}

// tearDown isolates the next task from this one. It kills all processes, removes the secrets, uploads the outputs, and
// revokes access to the files. It reports whether the cleanup is complete.
func (t *task) tearDown() (ok bool) {
	err := errors.Join(t.killRemaining(), t.removeSecrets())
	t.returnLogsFromRefuge()
	t.uploadOutputs()
	t.removals.Wait()
	if t.removalFailed.Load() {
		err = errors.Join(err, errors.New("a container of this task is left"))
	}
	isUploadOver := t.pausedUpload == nil // it reads the files as the task's user
	if isUploadOver {
		err = errors.Join(err, t.revokeFolderAccess())
	}
	if err != nil {
		log.Print(err)
	}
	return err == nil && isUploadOver
}

package executor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"path/filepath"
	"runtime/debug"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
	"github.com/perigee-sched/perigee/executor/execserver"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/executor/secrets"
)

// Executor runs tasks sequentially.
type Executor struct {
	config   Config
	session  *agent.Session
	children *process.Children
	*shared

	task          *task            // latest task
	launchTimeout <-chan time.Time // fires if no first task arrives in time
	taskDone      <-chan struct{}  // closed when task is done; set to nil once handled
	exiting       bool             // shutdown was requested; accepts no further tasks
	gotShutdown   bool             // the agent has sent SHUTDOWN
	sessionErr    error            // why the agent was lost

	exitReady  <-chan error // receives a result when the executor may exit, see exitAfter
	cancelExit func()       // cancels exitAfter
}

// Run runs the tasks that the agent launches. It returns nil once the agent has acknowledged the last update and no
// other task arrives, or if there is nothing to run. When ctx is done, Run stops the task as it does on SHUTDOWN.
func Run(ctx context.Context, c Config) error {
	background, cancel := context.WithCancel(context.Background())
	x := &Executor{
		config:     c,
		session:    agent.NewSession(c.Agent),
		children:   process.NewChildren(),
		shared:     newShared(background),
		cancelExit: func() {},
	}
	x.termination = process.WatchTermination()
	defer x.termination.Close()
	x.execs = execserver.New(x.children)
	var err error
	x.limit, err = process.NewMemoryLimit(filepath.Base(c.Agent.Directory))
	if err != nil {
		log.Printf("tasks have no memory limit: %v", err)
	}
	x.initProgram, x.pinErr = c.pinProgram()
	if x.pinErr != nil {
		log.Printf("`perigee exec` cannot run commands here: %v", x.pinErr)
	}
	if err := removeProgram(c.Agent.Sandbox); err != nil {
		log.Printf("remove %s from the sandbox: %v", ProgramName, err)
	}
	if err := secrets.Sweep(); err != nil {
		log.Printf("remove the secrets of killed executors: %v", err)
	}
	var wg sync.WaitGroup
	reaperDone, sessionDone := make(chan error, 1), make(chan error, 1)
	wg.Go(func() { reaperDone <- x.children.Run(background) })
	wg.Go(func() { sessionDone <- x.session.Run(background) })
	err = x.loop(ctx, reaperDone, sessionDone)
	x.cancelExit()
	x.execs.Close()
	cancel()
	wg.Wait()
	if x.taskDone == nil { // otherwise the task still uses it
		x.pex.close()
	}
	if err := x.container.layers.clear(); err != nil {
		log.Print(err)
	}
	x.background.Wait()
	return err
}

// ackTimeout is how long a connected agent may take to acknowledge the last update, which it first writes
// to disk.
const ackTimeout = time.Minute

// shutdownAckTimeout replaces ackTimeout after SHUTDOWN. If the agent itself shuts down, or the framework is removed,
// it drops all updates without an acknowledgement, and waits for the executor to exit.
const shutdownAckTimeout = 2 * time.Second

// loop handles events until the executor can exit. It must not block elsewhere, because the session
// processes acknowledgements only after its previous events were received.
func (x *Executor) loop(ctx context.Context, reaperDone, sessionDone <-chan error) error {
	interrupt := ctx.Done()
	for {
		select {
		case e := <-x.session.Events():
			if x.handle(e) {
				return nil
			}
		case <-x.launchTimeout:
			if x.task == nil {
				return fmt.Errorf("the agent sent no task within %s", x.config.LaunchTimeout)
			}
		case <-interrupt:
			interrupt = nil
			if x.shutdown(terminationReason) {
				return nil
			}
		case err := <-reaperDone:
			return err
		case x.sessionErr = <-sessionDone:
			if x.task != nil && x.taskDone != nil {
				log.Printf("stopping the task: %v", x.sessionErr)
				x.task.stop(stopRequest{reason: x.sessionErr.Error()})
				continue
			}
			if x.task != nil && x.allAcked() {
				return nil
			}
			return x.sessionErr
		case <-x.taskDone:
			x.taskDone = nil
			if x.sessionErr != nil {
				return x.sessionErr
			}
			x.lingerOrExit()
		case err := <-x.exitReady:
			if err != nil && x.gotShutdown {
				log.Print("done: the agent acknowledges no more updates")
				return nil
			}
			if err != nil {
				return errors.New("the agent did not acknowledge the task's last update")
			}
			log.Print("done: the agent has the task's last update")
			return nil
		}
	}
}

// lingerOrExit waits for another task if the last update announced that. Otherwise it schedules the executor's exit.
func (x *Executor) lingerOrExit() {
	if x.exiting || !x.task.isLingering() {
		x.exitAfter(0)
		return
	}
	x.releaseIdleMemory()
	x.exitAfter(x.task.definition.Linger.Std())
}

// handle handles an event from the agent, and reports whether the executor is done.
func (x *Executor) handle(e agent.Event) (done bool) {
	switch e := e.(type) {
	case agent.Subscribed:
		// If an agent dies before it has sent the task, it drops the task but may keep the executor. Do
		// not restart the timeout after a new subscription.
		if x.launchTimeout == nil {
			x.launchTimeout = time.After(x.config.LaunchTimeout)
		}
	case agent.Launch:
		x.launch(e)
	case agent.Kill:
		x.kill(e)
	case agent.Message:
		x.handleMessage(e.Data)
	case agent.Shutdown:
		x.gotShutdown = true
		return x.shutdown("the agent shut the executor down")
	}
	return false
}

// handleMessage passes a framework message to the first handler that recognizes it.
func (x *Executor) handleMessage(data []byte) {
	if t := x.task; t != nil {
		handlers := []func([]byte) bool{t.handlePing, t.handleListing, t.handleHealthSkip, t.handleTrust}
		for _, handle := range handlers {
			if handle(data) {
				return
			}
		}
	}
	x.execs.HandleMessage(data)
}

// launch handles LAUNCH. It starts the task unless it is a duplicate, the previous task did not linger, or the executor
// is exiting.
func (x *Executor) launch(l agent.Launch) {
	prev := x.task
	switch {
	case prev == nil:
	case l.Task == prev.id:
		return
	case !prev.isLingering():
		newTask(l.Task, x).report(agent.Failed, api.Report{Phase: api.PhaseEnd},
			"this executor runs another task: "+prev.id)
		return
	case x.exiting: // Mesos reports the task as lost when the executor exits
		log.Printf("ignoring LAUNCH of %s: the executor is ending", l.Task)
		return
	}
	if prev != nil {
		debug.SetGCPercent(busyGCPercent)
	}
	log.Printf("task %s", l.Task)
	t := newTask(l.Task, x)
	t.memory = l.Memory
	x.cancelExit()
	x.task, x.taskDone, x.exitReady = t, t.done, nil
	run := t.run
	var data struct {
		api.Definition
		Unlisted bool `json:"unlisted"`
	}
	d := &data.Definition
	err := json.Unmarshal(l.Data, &data)
	if d.Protocol > api.ProtocolCurrent {
		err = fmt.Errorf("this is %s the task needs protocol %d", api.ExecutorSignature, d.Protocol)
	}
	if err != nil {
		run = func() {
			t.report(agent.Failed, api.Report{Phase: api.PhaseEnd},
				fmt.Sprintf("perigee-executor cannot read the task's definition; is it older than the scheduler? %v",
					err))
		}
	} else {
		d.Spec = d.Spec.WithDefaultsOf(d.Defaults)
		if d.Image != nil {
			t.guests = d.Image.Processes
		}
		if d.Spec.Image == "" {
			d.Image = nil // only guests have images
		}
		t.definition, t.budget, t.unlisted = d, newStopBudget(d.Spec.Stop.Grace.Std()), data.Unlisted
		t.trust.Set(api.Trust{CA: d.CA, ExtraCA: d.ExtraCA, AgentCA: x.config.Agent.CA})
		t.healthSkip = newHealthSkip(d.SkipHealth)
		t.processes = newProcessTable(&d.Spec, t.resendStatus)
		t.mainReady = make(chan struct{})
	}
	if prev != nil || d.Linger > 0 || t.isConfined() {
		t.useFolder()
	}
	go func() {
		defer close(t.done) // loop waits for it
		if prev != nil {
			<-prev.done // the previous task may still be cleaning up
			if t.rejectUnfitContainer() {
				return
			}
		}
		run()
	}()
}

func (x *Executor) kill(k agent.Kill) {
	if x.task == nil || x.task.id != k.Task {
		log.Printf("ignoring KILL of unknown task %s", k.Task)
		return
	}
	log.Print("KILL")
	x.task.stop(stopRequest{grace: k.Grace, reason: "the scheduler requested a stop"})
}

// shutdown stops the task before the agent's grace period ends. It returns true if there is no task.
func (x *Executor) shutdown(reason string) (done bool) {
	log.Print(reason)
	x.exiting = true
	if x.task == nil {
		return true
	}
	if x.taskDone == nil {
		x.exitAfter(0)
		return false
	}
	grace := x.config.Agent.ShutdownGrace
	x.task.stop(stopRequest{timeout: grace - min(time.Second, grace/4), reason: reason})
	return false
}

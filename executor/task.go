package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
	"github.com/perigee-sched/perigee/executor/artifact"
	"github.com/perigee-sched/perigee/executor/leader"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/executor/rootfs"
	"github.com/perigee-sched/perigee/executor/secrets"
	"github.com/perigee-sched/perigee/executor/upload"
)

// task is the state of one Mesos task. An executor runs one task at a time.
type task struct {
	id         string
	definition *api.Definition
	config     Config
	memory     uint64 // bytes that Mesos has allocated to it and the executor
	hasFolder  bool   // the sandbox is a folder in the Mesos sandbox
	children   *process.Children
	send       func(agent.Status)
	findLeader func(ctx context.Context, refresh bool) (url string, err error) // returns the leader's URL
	session    *agent.Session                                                  // for guests and the agent's CA
	guests     map[string]*api.ImageConfig                                     // image configurations by guest name
	values     string                                                          // see collectValues
	// Uploaded at the end; nil if there are none.
	outputs      *api.Outputs
	lostOutputs  int            // see api.Report.NoOutputs
	pausedUpload *upload.Upload // see resumeUpload; usually nil
	*shared

	ctx    context.Context // done when the task must stop
	cancel context.CancelCauseFunc
	budget *stopBudget
	trust  leader.Trust

	mu          sync.Mutex
	stopping    bool         // TASK_KILLING was reported
	terminal    bool         // the terminal update was sent
	lastStatus  agent.Status // the last update
	lastReport  api.Report   // the report in lastStatus
	lingers     bool         // the last update announced that the executor waits for another task
	unlisted    bool         // it reports TASK_STARTING for TASK_RUNNING; see package listing
	healthSkip  healthSkip
	held        heldUpdates
	portProblem string // see reportPortProblem
	startup     startup
	outcome     *earlyOutcome // nil until it is known

	blockedSecrets []string // see reportBlockedSecrets
	filesProblem   string   // see reportFilesProblem
	replaceReason  string   // see requestReplacement

	memoryUsage, reportedMemory memoryUsage // now, and in the last update

	done chan struct{} // closed after cleaning up

	// Set once the sandbox is ready.
	user       process.User
	home       string // of the user, in an image
	root       *os.Root
	secrets    *secrets.Secrets // nil if it has none
	logs       *process.Logs    // of the main process
	activeLogs []*process.Logs  // closed by killRemaining
	processes  *processTable    // of its sidecars and hooks
	mainReady  chan struct{}    // closed when the main process first passes its checks
	secretsDir string           // directory with secret files, "" if there are none

	siblings sync.Map // execserver.Sibling by the name of a running sidecar, or "" for the main process

	isolation    process.Isolation
	thread       *process.Thread   // in the task's namespaces; nil unless it is confined, or has accounts or an overlay
	accounts     *accountNamespace // nil unless it runs as its stage's user
	hasLayer     bool              // its changes to the image go to a layerStore
	sharedInit   *process.Process  // see startSharedInit
	initSignals  *os.File          // numbers of the signals that sharedInit gets
	nameFiles    map[string][]byte // see rootfs.ReadNameFiles
	scratchPaths []string          // where scratch volumes and VOLUMEs are mounted in the image
	imageFiles   map[string]string // resolved paths of the job's files in the image, by name

	endpointFiles *endpointFiles // nil if it has none

	volumes    []persistentVolume
	lostVolume string // see api.Report

	removals      sync.WaitGroup // of guests' containers
	removalFailed atomic.Bool    // a container could not be removed

	cache         *artifact.Cache    // may be nil
	cacheErr      error              // why it is
	programCopy   sync.WaitGroup     // waits for cacheProgram
	program       string             // path of the agent's copy of this program, or ""
	manifest      *artifact.Manifest // nil unless artifacts are copied
	copiesRemoved chan struct{}      // see startRemovingCopies; nil until then
	trees         artifact.Layers    // of its artifacts, while it needs them
	treeCheck     sync.Mutex         // serializes checkTrees
	overlay       *artifactOverlay   // nil unless artifacts are mounted
	overlayWork   string             // see rootfs.SandboxOverlay; "" if there is none
	startedAt     time.Time          // start of the main process

	artifactReport *api.ArtifactReport // set by provision; nil without artifacts
}

// outcome is how a task ended.
type outcome struct {
	state        agent.State
	message      string
	reason       string        // Mesos reason; usually ""
	exit         *process.Exit // of the main process, if it ran
	machineFault bool          // see api.Report
	selfExited   bool          // the main process exited without being stopped
	logs         *process.Logs // of the sidecar that the message is about; nil for the main process
	downSidecars string        // message suffix that lists the sidecars that were not running at the end
}

// errStopped is the cancellation cause of task.ctx after a stop request.
var errStopped = errors.New("stopped")

// abortError is the reason why the executor aborted a task: it was unhealthy, it timed out, or a sidecar failed.
type abortError struct {
	message string
	reason  string        // see outcome
	logs    *process.Logs // see outcome
}

func (e *abortError) Error() string { return e.message }

func newTask(id string, x *Executor) *task {
	t := &task{id: id, config: x.config, children: x.children, send: x.session.Send, findLeader: x.session.LeaderURL,
		session: x.session, shared: x.shared, imageFiles: map[string]string{},
		budget: newStopBudget(api.DefaultStopGrace.Std()), done: make(chan struct{})}
	t.ctx, t.cancel = context.WithCancelCause(context.Background())
	return t
}

// run runs the task and reports its result.
func (t *task) run() {
	t.report(agent.Starting, api.Report{Phase: api.PhaseFetch}, "")
	o := t.runPhases(t.ctx)
	clean := t.tearDown()
	spaces := t.lastVolumeSpaces()
	t.closeVolumes()
	r := api.Report{
		Phase: api.PhaseEnd, Lingers: clean && o.selfExited && t.mayLinger(), Used: t.usage(), Values: t.values,
		LostVolume: t.lostVolume, Volumes: spaces, MachineFault: o.machineFault,
	}
	r.KeepsLimit = r.Lingers && (t.limit == nil || t.limit.IsReadOnly())
	o.addExitTo(&r)
	t.addUploadResult(&r, &o)
	t.removeCopiesEarly(o)
	t.programCopy.Wait() // the last update includes its result
	t.reportStatus(agent.Status{State: o.state, Message: o.message, Reason: o.reason}, r)
	t.resumeUpload()
	t.discardSecrets()
	t.releaseFiles()
	t.closeNamespaces()
}

// usage returns the resource usage of the task's processes, or nil if none ran.
func (t *task) usage() *api.Consumption {
	u := t.children.TakeUsage()
	if u == (process.Usage{}) {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return &api.Consumption{CPUSeconds: u.CPU.Seconds(), Memory: max(api.Bytes(u.Memory), t.memoryUsage.peak)}
}

// runPhases runs the phases of the task.
func (t *task) runPhases(ctx context.Context) outcome {
	if v := t.oneOffVolume(api.OneOffVerify); v != nil {
		return t.verifyVolume(*v)
	}
	if err := t.checkSettings(); err != nil {
		return t.errorOutcome(ctx, err)
	}
	if err := t.openSandbox(ctx); err != nil {
		return t.errorOutcome(ctx, t.explainUnmappedID(err))
	}
	t.beginPart(api.StartupSecrets)
	if err := t.fetchSecrets(ctx); err != nil { // may wait, which does not count toward the task's timeout
		return t.errorOutcome(ctx, err)
	}
	defer t.closeEndpointFiles()
	if err := t.followEndpoints(ctx); err != nil { // likewise
		return t.errorOutcome(ctx, err)
	}
	ctx, cancel := t.withTimeout(ctx)
	defer cancel()
	t.beginPart(api.StartupFetch)
	if err := t.provision(ctx); err != nil {
		return t.errorOutcome(ctx, err)
	}
	t.keepEndpointFilesCurrent()
	t.serveFiles()
	t.beginPart(api.StartupSetup)
	var err error
	t.logs, err = t.openLogs(api.MainProcess)
	if err != nil {
		return t.errorOutcome(ctx, err)
	}
	defer t.watchMemory()()
	o := t.runWatchingCache(ctx)
	_ = t.killRemaining() // tearDown retries
	t.collectValues(&o)
	if o.state == agent.Failed {
		_, stderr := t.logs.Quotes()
		o.message = withLastLine(o.message, cmp.Or(o.logs, t.logs)) + t.imageAdvice(stderr.Text)
	}
	if err := t.logs.UnreportedLoss(); err != nil {
		o.message += "; " + err.Error()
	}
	_ = t.thread.Do(func() error { t.diagnoseVolumes(&o); return nil })
	o.message = t.secrets.Mask(o.message + o.downSidecars)
	t.reportBeforeHooks(o)
	t.runHooks(&o)
	t.reportLateValues(&o)
	return o
}

// withLastLine appends the output that most likely explains the failure of a process to message. Stdout is often data,
// so it is quoted only if it ends with an error, or if the line on stderr may be a mere banner.
func withLastLine(message string, logs *process.Logs) string {
	stdout, stderr := logs.Quotes()
	mayBeBanner := stderr.Text != "" && !stderr.IsError
	if stdout.IsError || mayBeBanner {
		message += quoteSuffix("stdout", stdout)
	}
	return message + quoteSuffix("stderr", stderr)
}

func quoteSuffix(stream string, q process.Quote) string {
	switch {
	case q.Text == "":
		return ""
	case q.IsLast:
		return "; its last line on " + stream + ": " + q.Text
	}
	return "; its last error on " + stream + ": " + q.Text
}

// errorOutcome returns the outcome of a task that failed or was stopped outside its main process.
func (t *task) errorOutcome(ctx context.Context, err error) outcome {
	cause := context.Cause(ctx)
	if errors.Is(cause, errStopped) {
		return outcome{state: agent.Killed, message: "stopped before the main process was started"}
	}
	o := outcome{state: agent.Failed, message: t.explainEscape(err), machineFault: t.isMachineFault(err)}
	if abort, ok := errors.AsType[*abortError](cause); ok {
		o.logs = abort.logs
	}
	return o
}

// provision gives the task its files, and prepares the restrictions of its processes.
func (t *task) provision(ctx context.Context) error {
	if err := t.fetch(ctx); err != nil {
		return err
	}
	if t.isConfined() {
		if err := t.openNamespaces(); err != nil {
			return err
		}
	}
	if err := t.enterAccountNamespace(); err != nil {
		return err
	}
	if err := t.writeSecrets(); err != nil {
		return err
	}
	return errors.Join(t.thread.Do(t.finishFiles), t.isolate())
}

// finishFiles completes the files that the task sees, after its artifacts.
func (t *task) finishFiles() error {
	if err := t.provideAccount(); err != nil {
		return err
	}
	if err := t.writeFiles(); err != nil {
		return err
	}
	err := errors.Join(t.exposeVolumes(), t.makeWorkDir(t.workDir(), t.user, t.definition.Image != nil), t.checkShell())
	if err != nil || !t.isConfined() {
		return err
	}
	return errors.Join(t.protectRoot(), rootfs.ShareMounts())
}

// runSetup runs the setup commands. It returns nil if all succeeded.
func (t *task) runSetup(ctx context.Context) *outcome {
	setup := t.definition.Spec.Setup
	for i, line := range setup {
		label := fmt.Sprintf("setup step %d of %d (%s)", i+1, len(setup), shorten(line))
		endReport := t.reportSetupStep(label, i == 0)
		o := t.runSetupStep(ctx, line)
		endReport()
		if o != nil {
			o.message = label + ": " + o.message
			return o
		}
	}
	return nil
}

// runSetupStep returns nil if the command succeeded.
func (t *task) runSetupStep(ctx context.Context, line string) *outcome {
	c := t.command(t.logs)
	c.Args, c.IsShellLine = process.Shell(line), true
	p, err := t.children.Start(c)
	if err != nil {
		return &outcome{state: agent.Failed, message: err.Error()}
	}
	if o := t.watch(ctx, p, time.Now()); !p.Exit().OK() || o.state != agent.Finished {
		o.exit, o.selfExited = nil, false // reserved for the main process
		return &o
	}
	return nil
}

// slowSetupStep is how long a setup step after the first must run to be worth a status update.
const slowSetupStep = 3 * time.Second

// reportSetupStep reports which setup step runs. Once end has returned, it reports nothing more.
func (t *task) reportSetupStep(label string, isFirst bool) (end func()) {
	report := func() { t.report(agent.Starting, api.Report{Phase: api.PhasePrepare}, label) }
	if isFirst {
		report()
		return func() {}
	}
	reported := make(chan struct{})
	timer := time.AfterFunc(slowSetupStep, func() { defer close(reported); report() })
	return func() {
		if !timer.Stop() {
			<-reported
		}
	}
}

// runMain runs the main process with its health checks.
func (t *task) runMain(ctx context.Context) outcome {
	if ctx.Err() != nil {
		return t.errorOutcome(ctx, context.Cause(ctx))
	}
	if t.oneOffVolume(api.OneOffExec) != nil {
		return t.serveOneCommand(ctx)
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	main, err := t.mainCommand()
	if err != nil {
		return t.errorOutcome(ctx, err)
	}
	mainChecks, err := t.newMainChecks(beside(main, nil))
	if err != nil {
		return t.errorOutcome(ctx, err)
	}
	p, err := t.startMain(main)
	if err != nil {
		return t.errorOutcome(ctx, err)
	}
	t.startedAt = time.Now()
	if t.sharedInit != nil {
		go forwardSignals(t.initSignals, p)
	}
	log.Printf("started process %d as %s", p.Pid, t.user.Name)
	defer t.serveExec(beside(main, p))()
	var checks sync.WaitGroup
	if t.prepareTrialWithoutChecks(ctx, p, checks.Go) {
		t.report(agent.Running, api.Report{Phase: api.PhaseRun}, "")
	}
	t.programCopy.Go(t.cacheProgram)
	t.releaseIdleMemory()
	checks.Go(func() { mainChecks.run(ctx, p, fail) })
	if t.endpointFiles != nil {
		checks.Go(func() { t.runReloads(ctx, beside(main, p), p) })
	}
	if len(t.volumes) > 0 {
		checks.Go(func() { t.watchVolumes(ctx) })
	}
	o := t.blameSignal(t.watch(ctx, p, t.startedAt))
	fail(nil)
	checks.Wait()
	return o
}

// watch waits until a process exits, or stops it when ctx is done.
func (t *task) watch(ctx context.Context, p *process.Process, start time.Time) outcome {
	select {
	case <-p.Done():
		return exitOutcome(p, start)
	case <-ctx.Done():
	}
	var abort *abortError
	if !errors.As(context.Cause(ctx), &abort) {
		// Even status 0 is no success: many programs exit with it on SIGTERM, with their work half done.
		message := t.stopProcess(p)
		return outcome{state: agent.Killed, message: message, exit: new(p.Exit())}
	}
	o := outcome{state: agent.Failed, message: abort.message, reason: abort.reason, logs: abort.logs}
	t.reportIfSlow(o)
	if message := t.stopProcess(p); !isClosed(p.Done()) {
		o.message += "; " + message
	}
	o.exit = new(p.Exit())
	return o
}

func exitOutcome(p *process.Process, start time.Time) outcome {
	exit := p.Exit()
	message := fmt.Sprintf("%s after %s", exit, api.Duration(roundDuration(time.Since(start))))
	if exit.OK() {
		return outcome{state: agent.Finished, message: message, exit: &exit, selfExited: true}
	}
	return outcome{state: agent.Failed, message: message, exit: &exit, selfExited: true}
}

// roundDuration rounds a duration for display.
func roundDuration(d time.Duration) time.Duration {
	switch {
	case d > time.Minute:
		return d.Round(time.Second)
	case d > time.Second:
		return d.Round(100 * time.Millisecond)
	}
	return d.Round(time.Millisecond)
}

func shorten(line string) string {
	const limit = 80
	if r := []rune(line); len(r) > limit {
		return string(r[:limit]) + "…"
	}
	return line
}

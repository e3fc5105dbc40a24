package sim

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/devcluster/model"
)

// Options are the options of one simulation.
type Options struct {
	Seed     uint64
	Agents   int
	Steps    int
	Features []Feature
	// Script, if set, replaces the random choices.
	Script []Choice
	// Trace, if set, receives a line for every step.
	Trace func(string)
	// Coverage, if set, counts the coverage points that the simulation hits.
	Coverage *Coverage
	// Mutant breaks the schedulers on purpose, to verify that the checks detect it.
	Mutant Mutant
}

// world is the cluster, the schedulers, their journal and election, and time.
type world struct {
	opts Options
	pcg  *rand.PCG
	rng  *rand.Rand
	now  time.Time
	n    int // steps done

	features, used map[Feature]bool
	requestKinds   []action // of its features
	generated      generated

	model           *model.Model
	planned         plannedMaintenance
	agents          []*agent
	byName, byHost  map[string]*agent
	registry        map[string][]byte
	masterUp        bool
	schedulers      []*schedulerProcess
	journal         *journal
	election        *election
	scale           int // factor for the amount of work
	responsesToLose int // number of append responses still to be lost
	inactive        map[*agent]bool
	users           *users
	checks          *checks
	listRNG         *rand.Rand // random source for the lists of agents
	histories       *histories
	restores        *restores
	balancer        balancer
	timers          timers
	calm            bool // faults and new work have ended
	calmSince       time.Time
	chosen          []Choice
	remarks         map[int]string
	hits            map[string]int
	createdJobs     map[string]bool // jobs that were created
	lastLedAt       int64           // core's time in the last step of any scheduler

	isRoleWithdrawn bool // see withdrawRole

	// killsHolder kills the next executor that starts a command while it holds updates, which chance would rarely hit.
	killsHolder bool
}

const schedulerCount = 3

// agentReregisterTimeout is how long agents may take to reregister with a new master.
const agentReregisterTimeout = 2 * time.Minute

// dstChanges are the times near which simulations start: one skips an hour, one repeats it.
var dstChanges = [2]time.Time{
	time.Date(2026, 3, 29, 1, 0, 0, 0, time.UTC), time.Date(2026, 10, 25, 1, 0, 0, 0, time.UTC),
}

// Failure is the violation of an invariant.
type Failure struct {
	Options Options // to replay it
	Step    int
	Message string
	Recent  []string       // the last steps
	Chosen  []Choice       // all steps
	Remarks map[int]string // by step: the first thing that happened
}

func (f *Failure) Error() string {
	o := f.Options
	replay := fmt.Sprintf("replay it with\n  go test ./scheduler/sim -run TestSeeds -sim.seed %d -sim.agents %d "+
		"-sim.steps %d -v", o.Seed, o.Agents, o.Steps)
	if o.Script != nil {
		replay = "of a script"
	}
	return fmt.Sprintf("%s\nafter step %d; %s\n\nthe last steps were\n  %s",
		f.Message, f.Step, replay, strings.Join(f.Recent, "\n  "))
}

// violation is the value with which checks panic. Run recovers it.
type violation string

func newWorld(opts Options) *world {
	w := &world{
		opts:        opts,
		pcg:         rand.NewPCG(opts.Seed, 0),
		now:         dstChanges[opts.Seed%2].Add(-50 * time.Minute),
		byName:      map[string]*agent{},
		byHost:      map[string]*agent{},
		features:    map[Feature]bool{},
		used:        map[Feature]bool{},
		generated:   newGenerated(),
		registry:    map[string][]byte{},
		inactive:    map[*agent]bool{},
		remarks:     map[int]string{},
		hits:        map[string]int{},
		createdJobs: map[string]bool{},
		scale:       max(1, opts.Agents/200),
	}
	w.rng = rand.New(w.pcg)
	w.balancer = balancer{
		upstreams: map[string]map[string]bool{}, outcomes: map[string]*balancerOutcome{}, lost: map[upstream]bool{},
		tasks: map[upstream]string{},
	}
	w.checks = newChecks(w)
	w.journal = newJournal(w)
	w.histories = newHistories(w)
	w.restores = newRestores(w)
	w.listRNG = rand.New(rand.NewPCG(opts.Seed, 1<<62))
	w.election = &election{w: w}
	w.users = newUsers(w)
	for _, f := range opts.Features {
		w.features[f] = true
	}
	w.requestKinds = w.enabled(requestKinds)
	return w
}

// Run simulates one seed. It returns a *Failure if an invariant was violated.
func Run(opts Options) (failure error) {
	w := newWorld(opts)
	defer func() {
		if opts.Coverage != nil {
			opts.Coverage.add(w)
		}
		if p := recover(); p != nil {
			w.journal.traceState()
			w.tracePending()
			msg := fmt.Sprint(p)
			if _, isViolation := p.(violation); !isViolation {
				msg = fmt.Sprintf("panic: %v\n%s", p, stack())
			}
			failure = &Failure{
				Options: opts,
				Step:    w.n,
				Message: msg,
				Recent:  w.checks.recentTrace(),
				Chosen:  w.chosen,
				Remarks: w.remarks,
			}
		}
	}()
	w.setUp()
	w.play()
	if w.uses(withRestore) {
		w.restores.loseAndRestore()
	}
	w.quiesce()
	return nil
}

// setUp starts the master, the agents and the schedulers.
func (w *world) setUp() {
	w.reseed(0)
	w.trace("%d agents, features %v", w.opts.Agents, w.opts.Features)
	w.model = model.New(model.Options{
		UUID: func() (u [16]byte) {
			binary.LittleEndian.PutUint64(u[:8], w.rng.Uint64())
			binary.LittleEndian.PutUint64(u[8:], w.rng.Uint64())
			u[6], u[8] = u[6]&0x0f|0x40, u[8]&0x3f|0x80
			return u
		},
		Hostname: "master", IP: "10.0.0.1", Port: 5050,
		AgentReregisterTimeout: agentReregisterTimeout,
	})
	w.model.StartMaster(w.now, nil)
	w.masterUp = true
	for i := range w.opts.Agents {
		w.addAgent(i)
	}
	for i := range schedulerCount {
		s := &schedulerProcess{w: w, number: i + 1}
		w.schedulers = append(w.schedulers, s)
		s.start()
	}
	if w.has(withBalancer) {
		w.loseUpstreams()
	}
	w.performEffects()
}

// reseed seeds the random choices of a step. They depend only on the seed and the step's number, so that a script may
// omit other steps.
func (w *world) reseed(step int) { w.pcg.Seed(w.opts.Seed, uint64(step)) }

// chance returns true once in n calls, on average.
func (w *world) chance(n int) bool { return w.rng.IntN(n) == 0 }

func (w *world) trace(format string, args ...any) {
	line := traceLine{w.now, format, args}
	if w.opts.Script != nil && w.remarks[w.n] == "" {
		w.remarks[w.n] = fmt.Sprintf(format, args...)
	}
	w.checks.recordTrace(line)
	if w.opts.Trace != nil {
		w.opts.Trace(line.String())
	}
}

// traceLine is formatted only if somebody reads it.
type traceLine struct {
	at     time.Time
	format string
	args   []any
}

func (l traceLine) String() string {
	return l.at.Format("15:04:05.000 ") + fmt.Sprintf(l.format, l.args...)
}

// tracePending traces why the leader's tasks are pending, to help with a failure.
func (w *world) tracePending() {
	if s := w.leader(); s != nil && w.opts.Trace != nil && w.calm {
		for job, reasons := range s.core.Observe().Pending {
			for _, r := range reasons {
				w.trace("pending: %s deploy %d: %s", job, r.Deploy, r.Summary)
			}
		}
	}
}

// play does the steps of the script, or random ones according to their weights.
func (w *world) play() {
	enabled := w.enabled(actions)
	if w.opts.Script != nil {
		for _, c := range w.opts.Script {
			w.reseed(c.Step)
			w.choose(enabled)
			w.do(c)
		}
		return
	}
	for step := range w.opts.Steps {
		w.reseed(step + 1)
		w.do(Choice{step + 1, w.choose(enabled).name})
	}
}

func (w *world) do(c Choice) {
	w.n = c.Step
	w.chosen = append(w.chosen, c)
	w.perform(actionNamed(c.Action))
	w.performEffects()
	if w.uses(withPromptLeader) && !w.chance(3) {
		w.catchUp()
		w.moveTo(w.nextDue(w.now.Add(time.Second)))
	}
	w.checks.afterStep()
	w.restores.maybeBackUp()
}

// anyScheduler calls do on one scheduler after the other, until it returns true.
func (w *world) anyScheduler(do func(*schedulerProcess) bool) bool {
	first := w.rng.IntN(len(w.schedulers))
	for i := range w.schedulers {
		if do(w.schedulers[(first+i)%len(w.schedulers)]) {
			return true
		}
	}
	return false
}

// apparentLeader returns a scheduler that considers itself the leader, or nil.
func (w *world) apparentLeader() *schedulerProcess {
	var found *schedulerProcess
	w.anyScheduler(func(s *schedulerProcess) bool {
		if s.up && s.core != nil {
			found = s
		}
		return found != nil
	})
	return found
}

// leader returns the scheduler that may write, nil if there is none.
func (w *world) leader() *schedulerProcess {
	for _, s := range w.schedulers {
		if s.up && s.core != nil && s.epoch == w.journal.epoch {
			return s
		}
	}
	return nil
}

// nextDue returns the time of the next scheduled event, or latest if that is earlier.
func (w *world) nextDue(latest time.Time) time.Time {
	dues := []time.Time{w.model.Wake(), w.timers.next(), w.election.nextExpiry()}
	for _, s := range w.schedulers {
		dues = append(dues, s.nextWake())
	}
	for _, due := range dues {
		if !due.IsZero() && due.Before(latest) {
			latest = due
		}
	}
	return latest
}

// advance moves the clock to the next scheduled event, or by a random duration if that is shorter.
func (w *world) advance() {
	w.moveTo(w.nextDue(w.now.Add(time.Duration(w.rng.IntN(20_000)) * time.Millisecond)))
}

// lull lets up to a minute pass without new faults or requests, so that deploys and preemptions complete.
func (w *world) lull() {
	for end := w.now.Add(w.randDuration(time.Minute)); w.now.Before(end); {
		w.catchUp()
		w.moveTo(maxTime(w.nextDue(end), w.now.Add(250*time.Millisecond)))
	}
}

func (w *world) moveTo(next time.Time) {
	if next.After(w.now) {
		w.now = next
	}
	w.election.tick()
	w.model.Tick(w.now)
	w.performEffects()
	w.timers.fire(w.now)
	w.performEffects()
	w.histories.advance()
	for _, s := range w.schedulers {
		s.tick()
	}
}

// quiesce ends all faults, lets the system converge, and checks that the actual state equals the desired one.
func (w *world) quiesce() {
	w.reseed(-1)
	w.calm, w.calmSince = true, w.now
	w.trace("-- calm: no more faults, no more work")
	w.heal()
	end, silence := w.now.Add(convergenceTimeout), w.now.Add(silenceTimeout)
	healed := w.now.Add(historyInterval) // by then the leader has seen its corrected clock, and all histories
	for rounds := 0; w.now.Before(end) && rounds < 200_000; rounds++ {
		w.catchUp()
		w.users.retry()
		w.users.unblockDeploys()
		w.reactivateAll()
		if w.planned.host != "" {
			w.toggleMaintenance()
		}
		if w.now.After(silence) {
			silence = end
			w.failOverSilentMaster()
		}
		if rounds%16 == 0 && w.now.After(healed) && w.checks.isAtRest() {
			break
		}
		next := w.nextDue(end)
		// With many agents something is always due, so each round does more.
		next = maxTime(next, w.now.Add(time.Millisecond))
		if w.scale > 1 {
			next = maxTime(next, w.now.Add(minLargeRound))
		}
		w.moveTo(next)
		w.checks.afterStep()
	}
	w.checks.checkConverged()
}

// catchUp runs the schedulers until they are idle.
func (w *world) catchUp() {
	for w.anyScheduler((*schedulerProcess).receive) || w.anyScheduler((*schedulerProcess).progress) {
		w.performEffects()
	}
	w.performEffects()
}

// minLargeRound is the minimum duration of a round of quiesce in a large cluster.
const minLargeRound = 2 * time.Second

func maxTime(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// convergenceTimeout is how long the system may take to converge after the last fault. Each deploy step may take its
// whole deadline, and so may its rollback, at half the speed while the core waits for a clock that was ahead.
const convergenceTimeout = 150 * time.Minute

// performEffects performs the effects that the model requests.
func (w *world) performEffects() {
	for {
		effects := w.model.Effects()
		if len(effects) == 0 {
			return
		}
		for _, e := range effects {
			switch e := e.(type) {
			case model.SchedulerEvent:
				if s := w.subscriberOf(e.Stream); s != nil {
					s.whenRunning(func() { s.handleEvent(e) })
				}
			case model.ExecutorEvent:
				w.byName[e.Agent].deliver(e)
			case model.CloseStream:
				w.handleStreamClosed(e.Stream)
			case model.LaunchContainer:
				w.byName[e.Agent].launch(e)
			case model.DestroyContainer:
				w.byName[e.Agent].destroy(e.Container)
			case model.CreateVolume:
				w.checks.checkVolumeCreated(e)
			case model.DestroyVolume:
				w.checks.checkVolumeDestroyed(e)
			case model.Store:
				w.store(e)
			case model.AgentExits:
				w.byName[e.Agent].handleExit(e.Reason)
			}
		}
	}
}

func (w *world) subscriberOf(stream model.StreamID) *schedulerProcess {
	for _, s := range w.schedulers {
		if s.up && s.stream == stream {
			return s
		}
	}
	return nil
}

// handleStreamClosed handles the end of a stream, which a scheduler sometimes notices late.
func (w *world) handleStreamClosed(stream model.StreamID) {
	s := w.subscriberOf(stream)
	if s == nil {
		for _, a := range w.agents {
			a.streamClosed(stream)
		}
		return
	}
	notice := func() {
		s.whenRunning(func() {
			if s.stream == stream {
				s.disconnect("the master closed the stream")
			}
		})
	}
	if w.calm || !w.chance(3) {
		notice()
		return
	}
	w.after(w.randDuration(5*time.Second), notice)
}

func (w *world) store(e model.Store) {
	records := w.registry
	if e.Agent != "" {
		records = w.byName[e.Agent].records
	} else {
		w.checks.observeRegistry(e.Key, e.Value)
	}
	if e.Value == nil {
		delete(records, e.Key)
	} else {
		records[e.Key] = e.Value
	}
}

package api

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
)

// Strategy is how a deploy moves a service's instances to its spec.
type Strategy string

// The strategies. All use the same mechanism: a list of steps, each of which moves instances, starting
// with instance 0, up to a target, and has conditions to meet before the next step starts.
const (
	StrategyRolling Strategy = "rolling" // one batch after the other (the default)
	StrategyCanary  Strategy = "canary"  // steps that bake, are checked and promoted, then the rest in batches
	// a complete new set beside the old one; endpoints switch when all of it is ready
	StrategyBlueGreen Strategy = "blue-green"
)

// OnFailure is what happens when a deploy fails.
type OnFailure string

// The reactions to a failure.
const (
	FailureRollsBack OnFailure = "rollback" // instances return to the earlier spec
	FailurePauses    OnFailure = "pause"    // the deploy pauses until a user decides
	FailureStops     OnFailure = "stop"     // the deploy ends; instances stay on the spec that they run
)

// Update is how a deploy replaces a service's instances, beginning with instance 0.
type Update struct {
	Strategy Strategy `json:"strategy,omitempty"` // how instances are moved to the new spec; rolling by default
	// How many instances move at a time: a number or percentage, or a list of which the last repeats. By default it is
	// `[1, 25%]`. In a canary deploy, it applies after the steps, and is 100% by default.
	Batch Portions `json:"batch,omitempty"`
	// Whether an instance's old task stops before its new one starts. A ready task stops first only if the job can
	// spare it and its replacement could start.
	StopFirst bool `json:"stop_first,omitempty"`
	// How many tasks may run in addition to the number of instances while new ones start; a
	// whole batch by default.
	Surge Portion `json:"surge,omitempty"`
	// How many instances may be unavailable because of the deploy; by default a batch with `stop_first`, else 1.
	// Without `stop_first`, an instance only stops its old task first if no agent has capacity for both; with 0, it
	// waits for capacity instead. So does a service's only instance, unless this field is set.
	MaxUnavailable Portion `json:"max_unavailable,omitempty"`
	Steps          []Step  `json:"steps,omitempty"` // steps of a canary deploy
	// How long a blue-green deploy keeps the old set for an instant rollback; 5m by default.
	Keep *Duration `json:"keep,omitempty"`
	// The deploy fails if no further instance becomes ready for this long; 10m by default. The clock stops while the
	// job is paused.
	Deadline Duration `json:"deadline,omitempty"`
	// How often one instance may fail; 2 by default. Failures caused by the cluster do not
	// count.
	Retries *int `json:"retries,omitempty"`
	// How many instances may fail more often than `retries` before the deploy fails; 0 by
	// default.
	Failures Portion `json:"failures,omitempty"`
	// What happens to a deploy that fails. By default it is rolled back, but stops if the new version has started on a
	// persistent volume.
	OnFailure OnFailure `json:"on_failure,omitempty"`
	// Names of sidecars whose crashes do not count against a deploy, such as a log shipper.
	IgnoreSidecars []string `json:"ignore_sidecars,omitempty" mask:"none"`
	// The deploy pauses unless `perigee pulse` or the API confirms at least this often that it may continue.
	Pulse Duration `json:"pulse,omitempty"`
	// A command that runs once before a deploy touches any instance, as a run of the batch job `JOB--before`. It gets
	// the new spec's image, artifacts, files, `setup`, environment and secrets, but no persistent volumes or fixed
	// ports. It needs capacity beside the instances, and must start within `deadline`. If it fails, so does
	// the deploy, whatever `on_failure` is. Rollbacks, restarts, scaling and new versions of secrets do not repeat it.
	Before *Before `json:"before,omitempty" otherwise:"pre_deploy,release_command,migrate"`
}

// Step is a step of a canary deploy: some instances run the new spec for a while before
// the deploy continues.
type Step struct {
	// Name of the step, for people; "step 1", "step 2", … by default.
	Name      string  `json:"name,omitempty" mask:"none"`
	Instances Portion `json:"instances"` // how many instances have moved when the step is complete
	// How long these instances must serve without interruption before the deploy continues.
	Bake   Duration `json:"bake,omitempty"`
	Checks *Checks  `json:"checks,omitempty"` // conditions during and after the bake
	Manual bool     `json:"manual,omitempty"` // wait after the step until a user promotes the deploy
}

// Checks are the conditions for a canary step to succeed.
type Checks struct {
	// Fail the deploy when more new tasks than this portion of the step's instances failed
	// during the step.
	Failures Portion `json:"failures,omitempty"`
	// Fail the deploy when a new task that was ready stops being ready during the bake.
	Healthy bool  `json:"healthy,omitempty"`
	Gate    *Gate `json:"gate,omitempty"` // query an external service after the bake
}

// Gate is an external HTTP service that decides whether a deploy continues. It gets a POST with a GateQuestion, and
// responds 200 with a GateAnswer.
type Gate struct {
	URL string `json:"url" mask:"url"` // URL that the request is POSTed to
	// Pause between requests while the decision is `wait`, or there is no valid response; 10s by default.
	Interval Duration `json:"interval,omitempty"`
	// How long to wait for the decision `go` before the deploy fails; 10m by default.
	Deadline Duration `json:"deadline,omitempty"`
}

// GateQuestion is the body of a request to a gate.
type GateQuestion struct {
	Job       string `json:"job"`            // job that is deployed, as team/stage/name
	Deploy    uint32 `json:"deploy"`         // number of the deploy
	From      uint32 `json:"from,omitempty"` // number of the deploy that was current before
	Step      string `json:"step"`           // name of the canary step
	Instances int    `json:"instances"`      // how many instances run the new spec
	Digest    string `json:"digest"`         // SHA-256 of the canonical spec
}

// GateAnswer is the response of a gate.
type GateAnswer struct {
	Decision GateDecision `json:"decision"`         // what happens to the deploy
	Reason   string       `json:"reason,omitempty"` // why, for people
}

// GateDecision is the decision of a gate.
type GateDecision string

// The decisions of a gate.
const (
	GateGo   GateDecision = "go"   // the deploy continues
	GateWait GateDecision = "wait" // the deploy waits, and the gate is polled again
	GateStop GateDecision = "stop" // the deploy fails
)

func (u *Update) withDefaults() *Update {
	u = cloneOrNew(u)
	setDefault(&u.Strategy, StrategyRolling)
	if len(u.Batch) == 0 {
		u.Batch = Portions{"1", "25%"}
		if u.Strategy == StrategyCanary {
			u.Batch = Portions{"100%"}
		}
	}
	if u.Strategy == StrategyBlueGreen {
		u.Batch = Portions{"100%"}
		u.Keep = orDefault(u.Keep, DefaultUpdateKeep)
	}
	setDefault(&u.Deadline, DefaultUpdateDeadline)
	u.Retries = orDefault(u.Retries, DefaultUpdateRetries)
	setDefault(&u.Failures, "0")
	steps := u.Steps
	u.Steps = nil
	for i, s := range steps {
		setDefault(&s.Name, fmt.Sprintf("step %d", i+1))
		if s.Checks != nil {
			s.Checks = cloneOrNew(s.Checks)
			if s.Checks.Gate != nil {
				s.Checks.Gate = cloneOrNew(s.Checks.Gate)
				setDefault(&s.Checks.Gate.Interval, DefaultGateInterval)
				setDefault(&s.Checks.Gate.Deadline, DefaultGateDeadline)
			}
		}
		u.Steps = append(u.Steps, s)
	}
	return u
}

// checkUpdate checks how a service is deployed.
func (p *problems) checkUpdate(u *Update) {
	if u == nil {
		return
	}
	p.checkEnum("update.strategy", string(u.Strategy), "rolling", "canary", "blue-green")
	p.checkEnum("update.on_failure", string(u.OnFailure), "rollback", "pause", "stop")
	p.checkDuration("update.deadline", u.Deadline, minDuration, day)
	p.checkDuration("update.pulse", u.Pulse, minDuration, week)
	for i, b := range u.Batch[:p.checkCount("update.batch", len(u.Batch), 100)] {
		p.checkPortion(strict.Index("update.batch", i), b, 1)
	}
	p.checkPortion("update.surge", u.Surge, 1)
	p.checkPortion("update.max_unavailable", u.MaxUnavailable, 0)
	p.checkPortion("update.failures", u.Failures, 0)
	if u.Retries != nil {
		p.checkRange("update.retries", *u.Retries, 0, 1000)
	}
	if u.Keep != nil {
		p.checkDuration("update.keep", *u.Keep, minDuration, week)
	}
	canary, blueGreen := u.Strategy == StrategyCanary, u.Strategy == StrategyBlueGreen
	p.forbid(u.Keep != nil && !blueGreen, "update.keep", "only strategy: blue-green keeps the old set")
	p.forbid(u.Steps != nil && !canary, "update.steps",
		"only strategy: canary takes steps; a rolling deploy takes batches")
	p.forbid(u.StopFirst && blueGreen, "update.stop_first",
		"a blue-green deploy always starts a complete second set")
	p.forbid(u.Surge != "" && blueGreen, "update.surge", "a blue-green deploy always starts a complete second set")
	isPartialBatch := len(u.Batch) > 0 && !slices.Equal(u.Batch, Portions{"100%"}) // the API shows 100% as the default
	p.forbid(isPartialBatch && blueGreen, "update.batch",
		"a blue-green deploy starts its whole set at once; `batch: null` removes an inherited value")
	p.forbid(u.MaxUnavailable != "" && blueGreen, "update.max_unavailable",
		"a blue-green deploy keeps the old set serving until it switches")
	p.forbid(u.Surge != "" && u.StopFirst, "update.surge",
		"with stop_first there are never more tasks than instances; see max_unavailable")
	if u.StopFirst && u.MaxUnavailable == "0" {
		p.add("update.max_unavailable", "0", "is 0: with stop_first, at least one instance at a time is unavailable; "+
			"leave it out, or set it to 1 or more")
	}
	if canary && len(u.Steps) == 0 {
		p.add("update.steps", nil, "is missing: a canary needs at least one, for example [{instances: 1, bake: 10m}]")
	}
	p.checkSteps(u.Steps)
}

func (p *problems) checkSteps(steps []Step) {
	names := map[string]bool{}
	for i, s := range steps[:p.checkCount("update.steps", len(steps), 100)] {
		at := strict.Index("update.steps", i)
		if s.Name != "" {
			p.checkRequired(strict.Join(at, "name"), s.Name, 64)
			if names[s.Name] {
				p.add(strict.Join(at, "name"), s.Name, "%q is the name of two steps: rename one",
					strict.Shorten(s.Name))
			}
			names[s.Name] = true
		}
		if s.Instances == "" {
			p.add(strict.Join(at, "instances"), nil,
				"is missing: how many instances have moved after this step, for example 1 or 25%%")
		} else {
			p.checkPortion(strict.Join(at, "instances"), s.Instances, 1)
		}
		if i > 0 && s.Instances.lessThan(steps[i-1].Instances) {
			p.add(strict.Join(at, "instances"), string(s.Instances),
				"is %s: the step before already has %s, and each step counts all instances that have moved",
				s.Instances, steps[i-1].Instances)
		}
		p.checkDuration(strict.Join(at, "bake"), s.Bake, minDuration, week)
		if s.Checks != nil {
			at = strict.Join(at, "checks")
			p.checkPortion(strict.Join(at, "failures"), s.Checks.Failures, 0)
			p.checkGate(strict.Join(at, "gate"), s.Checks.Gate)
		}
	}
}

func (p *problems) checkGate(at string, g *Gate) {
	if g == nil {
		return
	}
	urlAt := strict.Join(at, "url")
	if p.checkRequired(urlAt, g.URL, 4096) {
		u, err := url.Parse(g.URL)
		switch {
		case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
			p.add(urlAt, g.URL, "%q is not a URL: write it as https://checks.example.com/gate", strict.Shorten(g.URL))
		case u.User != nil:
			p.add(urlAt, nil, "contains a password, which everyone who can read the job would see")
		}
	}
	p.checkDuration(strict.Join(at, "interval"), g.Interval, Duration(minDuration), hour)
	p.checkDuration(strict.Join(at, "deadline"), g.Deadline, minDuration, week)
}

// checkPortion requires a number or percentage of at least lo, or "" for the default.
func (p *problems) checkPortion(at string, v Portion, lo int) {
	if v == "" {
		return
	}
	n, percent, ok := v.parse()
	switch {
	case !ok:
		p.add(at, string(v), "%q is not a number or percentage: write it as 3 or 10%%", strict.Shorten(string(v)))
	case percent && (n > 100 || n < 0 || n == 0 && lo > 0):
		p.add(at, string(v), "is %s: a percentage must be from %d%% to 100%%", v, lo)
	case !percent:
		p.checkRange(at, int(n), lo, MaxInstances)
	}
}

// lessThan compares portions. It returns false if the result depends on the total, as for 3 and 10%.
func (v Portion) lessThan(w Portion) bool {
	a, aPercent, ok1 := v.parse()
	b, bPercent, ok2 := w.parse()
	return ok1 && ok2 && aPercent == bPercent && a < b
}

// String returns the name and size of a step, as shown to users. Either may be missing.
func (s Step) String() string { return strings.TrimSpace(s.Name + " " + string(s.Instances)) }

package core

import (
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A stage gets its own Unix user with its first job. One that had jobs before keeps their users until an operator
// switches it. The user belongs to the stage and not to a deploy, so neither a hotfix nor a rollback changes it.

// SwitchUsers gives stages with jobs their own users, and replaces the tasks of their services.
type SwitchUsers struct {
	Stages []string // each as team/stage
}

func (SwitchUsers) cost() int { return unknownCost }

func (op SwitchUsers) subject(*requests) subject {
	return subject{object: truncateAudit(strings.Join(op.Stages, " "))}
}

func (op SwitchUsers) apply(rq *requests) (Result, *Error) { return rq.users.switchUsers(op.Stages) }

func (us *users) switchUsers(stages []string) (Result, *Error) {
	if !us.cfg.GivesUsers() {
		return Result{}, conflict("this cluster gives no users to teams: that needs mesos.user to be root, and " +
			"defaults.user to be unset")
	}
	jobsOf := map[string][]*job{}
	for _, key := range sortedKeys(us.jobByKey) {
		stage := api.JobKey(key).Scope()
		jobsOf[stage] = append(jobsOf[stage], us.jobByKey[key])
	}
	var given []*record.StageUser
	for _, stage := range slices.Compact(slices.Sorted(slices.Values(stages))) {
		if us.stageUsers[stage] != nil {
			continue
		}
		user := &record.StageUser{Stage: stage, SwitchedAt: us.now}
		if err := us.checkSwitch(user, jobsOf[stage]); err != nil {
			return Result{}, err
		}
		id, ok := us.nextUserID(given...)
		if !ok {
			return Result{}, ErrorOf(us.cfg.OutOfUserIDs(stage))
		}
		user.Id = id
		given = append(given, user)
	}
	for _, user := range given {
		us.putStageUser(user)
		for _, j := range jobsOf[user.Stage] {
			us.applyStageUser(j)
			us.timers.add(timer{at: us.now, kind: timerTouch, job: j}) // timers have a budget in each step
		}
	}
	return Result{Changed: len(given) > 0}, nil
}

// checkSwitch rejects a switch after which a job could no longer be deployed as it is.
func (us *users) checkSwitch(user *record.StageUser, jobs []*job) *Error {
	if len(jobs) == 0 {
		return &Error{Kind: NotFound, Detail: user.Stage + " has no jobs: it gets its own user with its first one"}
	}
	for _, j := range jobs {
		spec := j.requested().class.unit.Spec
		isUngranted := us.cfg.UserOf(spec, j.rec.Workflow, user).Origin == admit.UserUngranted
		if isUngranted && us.cfg.RestrictsUsers() && spec.Kind != api.KindWorkflow && !j.rec.Removing {
			return conflict("%s names the user %s without a grant: deploy it without `user`, or add %s to "+
				"jobs.granted_users; no stage was switched", j.rec.Key, spec.User, api.UserGrant(spec))
		}
	}
	return nil
}

// nextUserID returns the ID for the next stage, after those of some users that are about to be stored.
func (s *state) nextUserID(pending ...*record.StageUser) (uint32, bool) {
	if len(pending) > 0 {
		return s.cfg.NextUserID(slices.Values([]uint32{pending[len(pending)-1].Id}), 0)
	}
	var ids []uint32
	restoresSince := len(s.cluster.Restores) // the last ID was given
	for _, user := range s.stageUsers {
		ids = append(ids, user.Id)
		restoresSince = min(restoresSince, len(s.cluster.Restores)-int(user.Restores))
	}
	return s.cfg.NextUserID(slices.Values(ids), uint32(max(restoresSince, 0)*userGap))
}

func (us *users) putStageUser(user *record.StageUser) {
	user.Restores = uint32(len(us.cluster.Restores))
	us.stageUsers[user.Stage] = user
	us.put(record.StageUserKey(user.Stage), user)
}

// giveUserToNewStage gives a user to the stage of a job that is about to be created, if that is its first.
func (us *users) giveUserToNewStage(cl *class) {
	if cl.job.isOneOff() && cl.unit.Spec.User != "" { // a command on a volume of a removed job, as that job's user
		return
	}
	stage := api.JobKey(cl.job.rec.Key).Scope()
	if !us.cfg.GivesUsers() || us.stageUsers[stage] != nil || us.hasJobs(stage) {
		return
	}
	if id, ok := us.nextUserID(); ok { // only a verification of a volume is not admitted, and it runs no code
		us.putStageUser(&record.StageUser{Stage: stage, Id: id})
	}
}

// hasJobs reports whether a team or a team/stage has jobs, or for "" the cluster.
func (s *state) hasJobs(scope string) bool {
	prefix := scope
	if scope != "" {
		prefix += "/"
	}
	for key, j := range s.jobByKey {
		if strings.HasPrefix(key, prefix) && !j.isOneOff() {
			return true
		}
	}
	for key := range s.quarantined.jobs {
		if strings.HasPrefix(key, prefix) {
			return true
		}
	}
	return false
}

// unixUserOf returns the user of a job's tasks with a spec.
func (s *state) unixUserOf(spec *api.Spec, workflow string) admit.JobUser {
	return s.cfg.UserOf(spec, workflow, s.stageUsers[api.JobKey(spec.Job).Scope()])
}

// setUser decides the user of the tasks that a class launches from now on.
func (s *state) setUser(cl *class) {
	user := s.unixUserOf(cl.unit.Spec, cl.job.rec.Workflow)
	cl.spec.User, cl.specJSON, cl.stageUser = user.Name, nil, nil
	if user.Origin == admit.UserOfStage {
		cl.stageUser = new(s.stageUsers[api.JobKey(cl.job.rec.Key).Scope()].Account())
	}
}

// applyStageUser updates a job after its stage's user was loaded or given.
func (s *state) applyStageUser(j *job) {
	user := s.stageUsers[api.JobKey(j.rec.Key).Scope()]
	if user == nil {
		return
	}
	for _, d := range j.deploys {
		s.setUser(d.class)
	}
	j.userSwitchedAt = user.SwitchedAt
}

// replaceEarlierUser restarts the instances of a service that were launched before its stage was switched.
func (us *users) replaceEarlierUser(j *job) {
	switchedAt := j.userSwitchedAt
	if switchedAt == 0 {
		return
	}
	j.userSwitchedAt = 0
	for _, slot := range j.slots {
		for _, t := range slices.Concat(slot.live, slot.presumedLost) {
			isOlder := t.rec.CreatedAt < switchedAt && t.rec.LaunchedAt <= switchedAt
			hasEarlierUser := t.launched() && isOlder && t.class.stageUser != nil
			if hasEarlierUser && !t.rec.MustRestart && !t.stopping() {
				us.markForRestart(t)
				us.emitTask(t, "task.restart_asked", "its stage was switched to the user "+t.class.stageUser.Name, "")
			}
		}
	}
}

// The methods below implement admit.Cluster.

func (a *admission) StageUser(stage string) *record.StageUser { return a.stageUsers[stage] }
func (a *admission) HasJobs(scope string) bool                { return a.hasJobs(scope) }
func (a *admission) NextUserID() (uint32, bool)               { return a.nextUserID() }

func (a *admission) HasRunAs(key, user string) bool {
	namesUser := func(d *deploy) bool { return d.class.unit.Spec.User == user && d.class.spec.Image == "" }
	if j := a.jobByKey[key]; j != nil && slices.ContainsFunc(j.deploys, namesUser) {
		return true
	}
	hasUser := func(v *volume) bool { return v.rec.User == user && v.rec.Image == "" }
	if set := a.storage.byJob[key]; set != nil && slices.ContainsFunc(set.all, hasUser) {
		return true
	}
	for other, j := range a.jobByKey {
		isInStage := record.SameStage(other, key) && j.kind() != api.KindWorkflow
		if isInStage && slices.ContainsFunc(j.deploys, namesUser) {
			return true
		}
	}
	return false
}

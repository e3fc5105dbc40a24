package admit

import (
	"cmp"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// UserRule ties Unix users to the jobs that match a pattern.
type UserRule struct {
	Jobs  string   // pattern of team/stage/name
	Users []string // names, IDs or UID:GID, in which {team} and {stage} stand for those of the job
}

// IDRange is a range of user IDs, with both ends.
type IDRange struct{ First, Last uint32 }

// UserOrigin says who has chosen the user of a job.
type UserOrigin uint8

// The origins of users.
const (
	UserOfStage    UserOrigin = iota // Perigee: it is the stage's own
	UserOfImage                      // the image, or the job for its image
	UserByOperator                   // an operator, as a default or with a grant
	UserUngranted                    // the job, without a grant
	UserByDefault                    // nobody: the stage has no user of its own
)

// JobUser is the Unix user that a job's tasks run as.
type JobUser struct {
	Name   string // for the executor; "" if the image or the executor decides
	Origin UserOrigin
}

// GivesUsers reports whether teams and stages get their own users.
func (p *Policy) GivesUsers() bool { return p.UserIDs != IDRange{} }

// UserOf decides which user a job's tasks run as. workflow is the one that the job belongs to, or "". own is the user
// of the job's stage, or nil.
func (p *Policy) UserOf(spec *api.Spec, workflow string, own *record.StageUser) JobUser {
	u := &Unit{Spec: spec, Workflow: workflow}
	assigned, hasRule := p.assignedUsers(u)
	switch {
	case spec.User != "" && isListed(spec.User, assigned):
		return JobUser{spec.User, UserByOperator}
	case spec.User == "" && len(assigned) > 0:
		return JobUser{assigned[0], UserByOperator}
	case spec.Image != "":
		return JobUser{spec.User, UserOfImage}
	case spec.User != "" && p.isGranted(u):
		return JobUser{spec.User, UserByOperator}
	case spec.User != "" && (hasRule || !p.isSharedUser(spec.User, own)):
		return JobUser{spec.User, UserUngranted}
	case p.GivesUsers() && own != nil:
		return JobUser{strconv.FormatUint(uint64(own.Id), 10), UserOfStage}
	case p.DefaultUser != "" && !p.GivesUsers():
		return JobUser{p.DefaultUser, UserByOperator}
	}
	return JobUser{cmp.Or(spec.User, p.DefaultUser), UserByDefault}
}

// SharedUser returns the user of the jobs that get no other.
func (p *Policy) SharedUser() string { return cmp.Or(p.DefaultUser, p.ExecutorUser, rootUser) }

const rootUser = "root"

// isSharedUser reports whether a job would run as a user without naming it.
func (p *Policy) isSharedUser(name string, own *record.StageUser) bool {
	return name == p.SharedUser() && (own == nil || !p.GivesUsers())
}

// assignedUsers returns the users of the first rule that matches a unit, the default first.
//
// An image has its own /etc/passwd, which can give any name any ID. So a unit in an image may only use IDs.
func (p *Policy) assignedUsers(u *Unit) (users []string, hasRule bool) {
	i := slices.IndexFunc(p.Users, func(r UserRule) bool { return matches(r.Jobs, u.Names()...) })
	if i < 0 {
		return nil, false
	}
	inImage := u.Spec.Image != ""
	for _, user := range p.Users[i].usersOf(u) {
		if id, _, hasGroup := strings.Cut(user, ":"); inImage && isID(id) || !inImage && !hasGroup {
			users = append(users, user)
		}
	}
	return users, true
}

func (p *Policy) isGranted(u *Unit) bool {
	return slices.ContainsFunc(p.UserGrants, func(r UserRule) bool {
		return matches(r.Jobs, u.Names()...) && slices.Contains(r.usersOf(u), u.Spec.User)
	})
}

func (r UserRule) usersOf(u *Unit) (users []string) {
	team, stage, _ := api.JobKey(u.Spec.Job).Split()
	for _, user := range r.Users {
		users = append(users, strings.ReplaceAll(strings.ReplaceAll(user, "{team}", team), "{stage}", stage))
	}
	return users
}

// isListed also checks the group of UID:GID, which gives access to the agent's files too.
func isListed(user string, users []string) bool {
	uid, gid, _ := strings.Cut(user, ":")
	return slices.Contains(users, user) || slices.Contains(users, uid) && slices.Contains(users, gid)
}

func isID(user string) bool {
	_, err := strconv.ParseUint(user, 10, 32)
	return err == nil
}

// RestrictsUsers reports whether a job needs an operator's permission to name a user.
func (p *Policy) RestrictsUsers() bool { return p.HasTokens || len(p.Users) > 0 }

// NextUserID returns the ID for the next stage, or false if the range is used up. given yields the IDs that stages
// have, and skipped is how many more a lost incarnation may have given.
func (p *Policy) NextUserID(given iter.Seq[uint32], skipped uint32) (uint32, bool) {
	next := uint64(p.UserIDs.First)
	for id := range given {
		if id <= p.UserIDs.Last {
			next = max(next, uint64(id)+1)
		}
	}
	next += uint64(skipped)
	for p.namesID(strconv.FormatUint(next, 10)) {
		next++
	}
	return uint32(next), next <= uint64(p.UserIDs.Last)
}

// namesID reports whether an operator has given an ID to some jobs.
func (p *Policy) namesID(id string) bool {
	return slices.ContainsFunc(p.Users, func(r UserRule) bool {
		return slices.ContainsFunc(r.Users, func(user string) bool { return slices.Contains(strings.Split(user, ":"), id) })
	})
}

func allowedUser(c *checker, u *Unit) []api.ProblemField {
	p, spec := c.policy, u.Spec
	if !p.RestrictsUsers() || spec.Kind == api.KindWorkflow {
		return nil
	}
	stage := api.JobKey(spec.Job).Scope()
	own := c.cluster.StageUser(stage)
	if own == nil && spec.User != "" && c.Action != OneOff && !c.cluster.HasJobs(stage) {
		own = &record.StageUser{} // it is about to get one
	}
	assigned, _ := p.assignedUsers(u)
	switch p.UserOf(spec, u.Workflow, own).Origin {
	case UserOfImage:
		return imageUserProblems(p, spec, assigned)
	case UserUngranted:
		isKept := own == nil && len(p.Users) == 0 && c.cluster.HasRunAs(spec.Job, spec.User)
		if !isKept {
			return ungrantedUserProblem(spec, assigned)
		}
	default:
	}
	return nil
}

func imageUserProblems(p *Policy, spec *api.Spec, assigned []string) []api.ProblemField {
	switch {
	case len(p.Users) == 0:
		return nil
	case len(assigned) == 0:
		return problem("image", spec.Image, "needs a numeric user ID for this job, since an image can map a name to "+
			"any ID: an operator adds one to jobs.users")
	}
	return unassignedUserProblem(spec, assigned)
}

func ungrantedUserProblem(spec *api.Spec, assigned []string) []api.ProblemField {
	if len(assigned) > 0 {
		return unassignedUserProblem(spec, assigned)
	}
	return problem("user", spec.User, "%q is not allowed for this job: remove it, or ask an operator to add %s to "+
		"jobs.granted_users", spec.User, api.UserGrant(spec))
}

func unassignedUserProblem(spec *api.Spec, assigned []string) []api.ProblemField {
	return problem("user", spec.User, "%q is not allowed for this job: use %s, or ask an operator to add it to jobs.users",
		spec.User, strings.Join(assigned, " or "))
}

// separableTeam keeps a second team off a cluster in which all tasks have one user, unless an operator has chosen that.
func separableTeam(c *checker, u *Unit) *Rejection {
	p := c.policy
	hasOneUser := cmp.Or(p.ExecutorUser, rootUser) != rootUser
	if !p.HasTokens || !hasOneUser || p.DefaultUser != "" {
		return nil
	}
	team := api.JobKey(u.Spec.Job).Team()
	if _, hasRule := p.assignedUsers(u); hasRule || c.current(u) != nil {
		return nil
	}
	if c.cluster.HasJobs(team) || !c.cluster.HasJobs("") {
		return nil
	}
	return conflict("all tasks run as the user %s, so %s could read the secrets of other teams, and they its own: "+
		"an operator sets mesos.user to root in a new cluster, or accepts a shared user with `defaults: {user: %[1]s}`",
		p.ExecutorUser, team)
}

// availableUserID rejects the first job of a stage if no ID is left for it.
func availableUserID(c *checker, u *Unit) *Rejection {
	stage := api.JobKey(u.Spec.Job).Scope()
	if !c.policy.GivesUsers() || c.current(u) != nil || c.cluster.StageUser(stage) != nil || c.cluster.HasJobs(stage) {
		return nil
	}
	if _, ok := c.cluster.NextUserID(); ok {
		return nil
	}
	return c.policy.OutOfUserIDs(stage)
}

// OutOfUserIDs returns the rejection for a stage that cannot get a user.
func (p *Policy) OutOfUserIDs(stage string) *Rejection {
	return conflict("no user ID from %d to %d is left for %s: an operator extends jobs.user_ids",
		p.UserIDs.First, p.UserIDs.Last, stage)
}

package admit

import (
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// UserRule ties Unix users to the jobs that match a pattern.
type UserRule struct {
	Jobs  string   // pattern of team/stage/name
	Users []string // names, IDs or UID:GID, in which {team} and {stage} stand for those of the job
}

// usersOf returns the users that a unit may run as, the default first. The first rule that matches decides.
//
// An image has its own /etc/passwd, which can give any name any ID. So a unit in an image may only use IDs.
func (p *Policy) usersOf(u *Unit) []string {
	inImage := u.Spec.Image != ""
	i := slices.IndexFunc(p.Users, func(r UserRule) bool { return matches(r.Jobs, u.Names()...) })
	if i < 0 {
		if inImage || p.DefaultUser == "" {
			return nil
		}
		return []string{p.DefaultUser}
	}
	team, stage, _ := api.JobKey(u.Spec.Job).Split()
	fill := strings.NewReplacer("{team}", team, "{stage}", stage)
	var users []string
	for _, user := range p.Users[i].Users {
		if id, _, hasGroup := strings.Cut(user, ":"); inImage && isID(id) || !inImage && !hasGroup {
			users = append(users, fill.Replace(user))
		}
	}
	return users
}

func isID(user string) bool {
	_, err := strconv.ParseUint(user, 10, 32)
	return err == nil
}

// UserOf returns the user that a job's tasks run as. workflow is the one that the job belongs to, or "". The result is
// "" if the image or the executor decides.
func (p *Policy) UserOf(spec *api.Spec, workflow string) string {
	if spec.User != "" {
		return spec.User
	}
	if users := p.usersOf(&Unit{Spec: spec, Workflow: workflow}); len(users) > 0 {
		return users[0]
	}
	return ""
}

// AllowsUser reports whether a unit may run as its user.
func (p *Policy) AllowsUser(u *Unit) bool { return len(allowedUser(&checker{policy: p}, u)) == 0 }

func allowedUser(c *checker, u *Unit) []api.ProblemField {
	if len(c.policy.Users) == 0 || u.Spec.Kind == api.KindWorkflow {
		return nil
	}
	users := c.policy.usersOf(u)
	user := u.Spec.User
	uid, gid, _ := strings.Cut(user, ":") // a group, too, gives access to the agent's files
	switch {
	case u.Spec.Image != "" && len(users) == 0:
		return problem("image", u.Spec.Image,
			"needs a numeric user ID for this job, since an image can map a name to any ID: "+
				"an operator adds one to jobs.users")
	case user == "", slices.Contains(users, user), slices.Contains(users, uid) && slices.Contains(users, gid):
		return nil
	case len(users) == 0:
		return problem("user", u.Spec.User,
			"%q is not allowed for this job: remove it, or ask an operator to add it to jobs.users", user)
	}
	return problem("user", u.Spec.User,
		"%q is not allowed for this job: use %s, or ask an operator to add it to jobs.users",
		user, strings.Join(users, " or "))
}

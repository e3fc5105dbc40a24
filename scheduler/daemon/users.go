package daemon

import (
	"cmp"
	"fmt"
	"os/user"

	"github.com/perigee-sched/perigee/config"
)

const (
	root = "root"
	// unprivileged is a user that exists on every Linux system.
	unprivileged = "nobody"
)

// users holds the users as which agents run executors and tasks.
type users struct {
	executors string
	// tasks is for tasks whose job sets no user, and whose stage has none; "" means the executors' user.
	tasks string
}

// usersOf determines the users. If executors run as root, tasks must not do so by accident: they run as
// nobody unless a user is set.
func usersOf(c *config.Server) users {
	u := users{executors: c.Mesos.User, tasks: c.Defaults.User}
	if u.executors == "" {
		u.executors = root
		if self, err := user.Current(); err == nil {
			u.executors = self.Username
		}
	}
	if u.tasks == "" && u.executors == root && !c.Executor.AllowRoot {
		u.tasks = unprivileged
	}
	return u
}

// TaskUser returns the user for tasks that get no other.
func TaskUser(c *config.Server) string {
	u := usersOf(c)
	return cmp.Or(u.tasks, u.executors)
}

// UserWarnings returns likely mistakes in the users of a configuration. Each consists of the problem, a
// semicolon, and a remedy.
func UserWarnings(c *config.Server) []string {
	u := usersOf(c)
	var all []string
	if c.Mesos.User == "" && u.executors != root {
		all = append(all, fmt.Sprintf("all tasks run as %s, the scheduler's user, which must exist on every agent; "+
			"set mesos.user to root to run each task as its job's user", u.executors))
	}
	if c.Defaults.User == root && !c.Executor.AllowRoot {
		all = append(all, "tasks whose job sets no user will fail, because defaults.user is root; set another, "+
			"or executor.allow_root to true")
	}
	return all
}

package record

import (
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// maxUserName is the length of the longest name that useradd and tar accept.
const maxUserName = 32

// Account returns the user as tasks see it. Only its ID is unique.
func (u *StageUser) Account() api.StageUser {
	name := strings.Replace(u.Stage, "/", "-", 1)
	return api.StageUser{Name: name[:min(len(name), maxUserName)], ID: u.Id}
}

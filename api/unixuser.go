package api

import "time"

// StageUser is the Unix user that Perigee has given to the jobs of one team and stage. Agents need no account for it.
type StageUser struct {
	Name string `json:"name"` // of the user and its group, inside tasks
	ID   uint32 `json:"id"`   // of the user and its group
}

// StageUsers describes which Unix users the jobs of one team and stage run as, outside images.
type StageUsers struct {
	Stage string `json:"stage"` // team/stage
	// The stage's own user. It is absent if the stage has none yet.
	Own *StageUser `json:"own,omitempty"`
	// When an operator switched the stage to its own user; absent if it has always had one.
	SwitchedAt *time.Time `json:"switched_at,omitempty"`
	// The other users that its jobs run as, or that its volumes still belong to.
	Others []string `json:"others,omitempty"`
	// Those of others that jobs of another team run as too, although no operator has chosen that.
	Shared []string `json:"shared,omitempty"`
	// Jobs that name a user without a grant.
	Ungranted []string `json:"ungranted,omitempty"`
}

// SwitchUsersRequest gives stages their own Unix users.
type SwitchUsersRequest struct {
	Stages []string `json:"stages"` // each as team/stage; at most 10,000
}

// MaxSwitchedStages limits the stages of a SwitchUsersRequest.
const MaxSwitchedStages = 10_000

// UserGrant returns the entry of the scheduler setting jobs.granted_users that allows a spec's user.
func UserGrant(spec *Spec) string { return JobKey(spec.Job).Scope() + "/*=" + spec.User }

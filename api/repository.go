package api

import (
	"fmt"
	"time"
)

// Repository is a Git repository whose jobs are deployed.
type Repository struct {
	Name      string   `json:"name"`                // as in the schedulers' configuration
	URL       string   `json:"url"`                 // without credentials
	Ref       string   `json:"ref,omitempty"`       // branch or tag; absent for the repository's default branch
	Directory string   `json:"directory,omitempty"` // directory with the job files; absent for the whole repository
	Teams     []string `json:"teams"`               // teams whose jobs it may deploy; * for all
	Stages    []string `json:"stages,omitempty"`    // stages that are deployed; absent for all
	Every     Duration `json:"every"`               // time between checks

	State     RepositoryState `json:"state"`                // whether the newest commit is deployed
	CheckedAt *time.Time      `json:"checked_at,omitempty"` // last check by the leading scheduler
	// Commit whose jobs were deployed last.
	Commit     *Commit    `json:"commit,omitempty"`
	DeployedAt *time.Time `json:"deployed_at,omitempty"` // when that commit was deployed
	// Why the newest commit is not deployed, with files and lines; absent when there are no problems.
	Problems []string   `json:"problems,omitempty"`
	Failing  *Commit    `json:"failing,omitempty"` // commit with the problems, if one could be read
	Since    *time.Time `json:"since,omitempty"`   // when the problems began
	// Number of jobs and pools in each sync state.
	Sync map[SyncState]int `json:"sync,omitempty"`
	// One line each for the first ten jobs and pools that are out of sync, failed deploys first. That includes orphans
	// whose schedule still starts runs.
	OutOfSync []string `json:"out_of_sync,omitempty"`
	// Jobs that the repository has, or had. A list has none, or only the job that it is filtered by.
	Jobs []RepositoryJob `json:"jobs,omitempty"`
	// Pools that the repository declares, or declared; only for a single repository.
	Pools []RepositoryPool `json:"pools,omitempty"`
	// The first YAML files and links that were ignored, each with the reason; only for a single repository.
	Ignored []string `json:"ignored,omitempty"`
	// Operations that the caller may perform on the repository; only when a single one is read.
	Actions Actions `json:"actions,omitempty"`
}

// Trouble returns the reason why the repository needs attention, in one line, or "" if there is none.
func (r Repository) Trouble() string {
	if r.State == RepositoryFailing {
		line := "cannot be checked"
		if r.Failing != nil {
			line = fmt.Sprintf("commit %.8s was rejected", r.Failing.ID)
		}
		if len(r.Problems) > 0 {
			line += ": " + r.Problems[0]
		}
		return line
	}
	if len(r.OutOfSync) == 0 {
		return ""
	}
	total := 0
	for state, n := range r.Sync {
		if state.IsOutOfSync() {
			total += n
		}
	}
	total = max(total, len(r.OutOfSync)) // which may have orphans
	if total > 1 {
		return fmt.Sprintf("%s (and %d more out of sync)", r.OutOfSync[0], total-1)
	}
	return r.OutOfSync[0]
}

// RepositoryState is whether the newest commit of a repository is deployed.
type RepositoryState string

// States of a repository.
const (
	RepositoryUnchecked RepositoryState = "unchecked" // not checked yet
	RepositoryDeployed  RepositoryState = "deployed"  // all deploys of its newest commit have begun
	RepositoryWaiting   RepositoryState = "waiting"   // other deploys of its jobs are in progress
	RepositoryFailing   RepositoryState = "failing"   // the last good commit stays
	RepositoryDegraded  RepositoryState = "degraded"  // one of its deploys failed, was rolled back or was cancelled
)

// SyncState is whether a job or pool matches the commit that was last deployed from its repository.
type SyncState string

// Sync states of jobs and pools.
const (
	SyncSynced     SyncState = "synced"      // it matches
	SyncDeploying  SyncState = "deploying"   // the repository's deploy is in progress
	SyncFailed     SyncState = "failed"      // that deploy failed, was rolled back or was cancelled
	SyncModified   SyncState = "modified"    // changed outside of the repository
	SyncRolledBack SyncState = "rolled_back" // rolled back by hand to another version
	SyncRemoved    SyncState = "removed"     // removed by hand
	SyncOrphaned   SyncState = "orphaned"    // still exists, but is no longer in the repository
)

// IsOutOfSync reports whether the cluster differs from the repository, and will until somebody acts.
func (s SyncState) IsOutOfSync() bool {
	return s == SyncFailed || s == SyncModified || s == SyncRolledBack || s == SyncRemoved
}

// Commit is a Git commit.
type Commit struct {
	ID      string    `json:"id"`            // full hash
	Author  string    `json:"author"`        // name of the author
	Message string    `json:"message"`       // first line of the message
	At      time.Time `json:"at"`            // when it was committed
	URL     string    `json:"url,omitempty"` // web page of the commit, if the server has one
}

// RepositoryJob is a job in a repository.
type RepositoryJob struct {
	Job    string `json:"job"`    // as team/stage/name
	File   string `json:"file"`   // file that has the job
	Commit string `json:"commit"` // hash of the commit that changed the job last
	// its deploy; absent if nothing had to change, or while it waits for others of its group
	Deploy uint32 `json:"deploy,omitempty"`
	Group  string `json:"group,omitempty"` // ID of the deploy group, if its file has several jobs
	// State of that deploy; absent if it is no longer retained.
	State DeployState `json:"state,omitempty"`
	// Gone is true if the repository no longer has the job, which still exists.
	Gone bool `json:"gone,omitempty"`
	// StillScheduled is true if the job is orphaned, and its schedule still starts runs. That needs attention.
	StillScheduled bool `json:"still_scheduled,omitempty"`
	// Whether the job matches its file.
	Sync   SyncState `json:"sync,omitempty"`
	Detail string    `json:"detail,omitempty"` // how it differs; absent if it is synced or deploying
}

// RepositoryPool is a pool that a repository declares.
type RepositoryPool struct {
	Pool   string    `json:"pool"`             // as team/name
	File   string    `json:"file"`             // file that declares the pool
	Commit string    `json:"commit"`           // hash of the commit that changed the pool last
	Slots  int       `json:"slots"`            // as declared
	Stages []string  `json:"stages,omitempty"` // stages that may use it; absent for all
	Sync   SyncState `json:"sync"`             // whether the pool matches its declaration
	Detail string    `json:"detail,omitempty"` // how it differs; absent if it is synced
}

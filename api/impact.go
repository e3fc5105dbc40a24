package api

import (
	"fmt"
	"strings"
	"time"
)

// Impact is how its problems affect a job, a repository or a deploy group.
type Impact struct {
	Level      ImpactLevel `json:"level"`                // how severe it is
	Production bool        `json:"production,omitempty"` // true for a job in a production stage
	Kind       Kind        `json:"kind,omitempty"`       // kind of the job
	Since      *time.Time  `json:"since,omitempty"`      // when it began; absent if that is unknown
	Ready      int         `json:"ready,omitempty"`      // instances of a service that serve
	Wanted     int         `json:"wanted,omitempty"`     // instances that should serve
	Cause      Attention   `json:"cause"`                // the problem that explains the level
	More       int         `json:"more,omitempty"`       // how many other problems the job has
	// How many other root causes those problems have.
	MoreCauses int `json:"more_causes,omitempty"`
}

// ImpactLevel is the severity of an Impact.
type ImpactLevel string

// The levels of impact, the most severe first.
const (
	ImpactDown         ImpactLevel = "down"          // no instance of a service is ready
	ImpactDegraded     ImpactLevel = "degraded"      // a service lacks instances, or they are unstable
	ImpactFailedChange ImpactLevel = "failed_change" // a deploy or commit has failed, without an outage
	ImpactFailedRun    ImpactLevel = "failed_run"    // runs have failed, or are missing
	ImpactAtRisk       ImpactLevel = "at_risk"       // any other problem
)

// IsOutage reports whether a service serves less than it should.
func (l ImpactLevel) IsOutage() bool { return l == ImpactDown || l == ImpactDegraded }

// Label returns the level in words.
func (l ImpactLevel) Label() string { return strings.ReplaceAll(string(l), "_", " ") }

// ImpactCount is the number of impacts at one level.
type ImpactCount struct {
	Level      ImpactLevel `json:"level"`      // the level
	Total      int         `json:"total"`      // jobs, repositories and deploy groups at this level
	Production int         `json:"production"` // how many of them are jobs in a production stage
}

// Label returns the level in words that can follow the total, which counts jobs and not their runs or changes.
func (c ImpactCount) Label() string {
	isNoun := c.Level == ImpactFailedChange || c.Level == ImpactFailedRun
	if isNoun {
		return "with a " + c.Level.Label()
	}
	return c.Level.Label()
}

// String returns a phrase such as "3 down (2 in production)".
func (c ImpactCount) String() string {
	if c.Production == 0 {
		return fmt.Sprintf("%d %s", c.Total, c.Label())
	}
	return fmt.Sprintf("%d %s (%d in production)", c.Total, c.Label(), c.Production)
}

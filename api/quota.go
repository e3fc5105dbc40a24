package api

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// Quota is the resource limits and the usage of a team's jobs.
type Quota struct {
	Team string `json:"team"` // name of the team
	// Limits of jobs in production stages; absent without a limit.
	Production *Allowance `json:"production,omitempty"`
	// Limits of all other jobs; absent without a limit.
	Other *Allowance `json:"other,omitempty"`
	// Weight of the team's tasks while several teams wait: a team with 2 gets twice as many placements.
	Weight float64    `json:"weight"`
	By     string     `json:"by,omitempty"` // who set the quota; absent without one
	At     *time.Time `json:"at,omitempty"` // when it was set
	// Resources that production services request, plus those that production runs use now; without executors.
	ProductionUsed  Resources `json:"production_used"`
	OtherUsed       Resources `json:"other_used"`                 // the same outside production
	ProductionPorts int       `json:"production_ports,omitempty"` // ports, counted like production_used
	OtherPorts      int       `json:"other_ports,omitempty"`      // the same outside production
}

// Allowance limits resources; an absent resource is unlimited.
type Allowance struct {
	CPUs   *float64 `json:"cpus,omitempty"`   // CPU cores
	Memory *Bytes   `json:"memory,omitempty"` // memory
	Disk   *Bytes   `json:"disk,omitempty"`   // disk space
	GPUs   *int     `json:"gpus,omitempty"`   // whole GPUs
	Ports  *int     `json:"ports,omitempty"`  // ports of agents, assigned or fixed
}

// ParseAllowance parses limits such as cpus=40,memory=200GiB,disk=1TiB,gpus=4. It returns nil for blank
// text.
func ParseAllowance(text string) (*Allowance, error) {
	if strings.TrimSpace(text) == "" {
		return nil, nil
	}
	const example = "cpus=40,memory=200GiB,disk=1TiB,gpus=4,ports=100"
	a, seen := &Allowance{}, map[string]bool{}
	for part := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(part), "=")
		if seen[name] {
			return nil, fmt.Errorf("%s is there twice", name)
		}
		seen[name] = true
		var err error
		switch name {
		case "cpus":
			a.CPUs = new(float64)
			*a.CPUs, err = strconv.ParseFloat(value, 64)
			if !(*a.CPUs >= 0 && *a.CPUs <= math.MaxInt32) {
				err = strconv.ErrRange
			}
		case "memory":
			a.Memory, err = parseLimit(value)
		case "disk":
			a.Disk, err = parseLimit(value)
		case "gpus":
			a.GPUs, err = parseCount(value)
		case "ports":
			a.Ports, err = parseCount(value)
		default:
			return nil, fmt.Errorf("%q is not a resource: write it as %s", name, example)
		}
		if err != nil {
			return nil, fmt.Errorf("%q is not an amount of %s: write it as %s", value, name, example)
		}
	}
	return a, nil
}

func parseCount(text string) (*int, error) {
	n, err := strconv.Atoi(text)
	if n < 0 {
		err = strconv.ErrRange
	}
	return &n, err
}

var errNoUnit = errors.New("it has no unit")

// parseLimit parses a size. It requires a unit, since a limit of 200 bytes would be a mistake.
func parseLimit(text string) (*Bytes, error) {
	b := new(Bytes)
	if n, err := strconv.ParseFloat(text, 64); err == nil && n != 0 {
		return nil, errNoUnit
	}
	return b, b.UnmarshalText([]byte(text))
}

// String returns a in the format of ParseAllowance, or "" for nil.
func (a *Allowance) String() string {
	if a == nil {
		return ""
	}
	var parts []string
	if a.CPUs != nil {
		parts = append(parts, "cpus="+strconv.FormatFloat(*a.CPUs, 'f', -1, 64))
	}
	if a.Memory != nil {
		parts = append(parts, "memory="+a.Memory.String())
	}
	if a.Disk != nil {
		parts = append(parts, "disk="+a.Disk.String())
	}
	if a.GPUs != nil {
		parts = append(parts, "gpus="+strconv.Itoa(*a.GPUs))
	}
	if a.Ports != nil {
		parts = append(parts, "ports="+strconv.Itoa(*a.Ports))
	}
	return strings.Join(parts, ",")
}

// QuotaRequest is the quota of a team, or the parts of it to change.
type QuotaRequest struct {
	Production *Allowance `json:"production,omitempty"` // limits of jobs in production stages
	Other      *Allowance `json:"other,omitempty"`      // limits of all other jobs
	Weight     float64    `json:"weight,omitempty"`     // from 0.01 to 100; 1 by default
}

// RebalanceRequest is a request to spread services evenly again, and to move their intruders off dedicated agents.
type RebalanceRequest struct {
	Jobs []string `json:"jobs,omitempty"` // services, as team/stage/name; by default all that the caller may deploy
	Plan bool     `json:"plan,omitempty"` // only report which instances would move
}

// Rebalanced is the response to a RebalanceRequest.
type Rebalanced struct {
	// All intruders of each service, or else its next instance that moves. When that serves, others may follow.
	Moves []Move `json:"moves"`
	Began bool   `json:"began"` // true when at least one move begins now
}

// Move is a misplaced instance.
type Move struct {
	Job      string `json:"job"`      // service, as team/stage/name
	Instance int    `json:"instance"` // number of the instance
	Host     string `json:"host"`     // where it runs
	Reason   string `json:"reason"`   // why it moves, or what it waits for
}

package record

import (
	"crypto/sha256"
	"encoding/hex"
)

// Prefixes of the keys of RunGroup and UnrepairedRun.
const (
	PrefixRunGroup   = "rungroup/"
	PrefixUnrepaired = "unrepaired/"
)

// RunGroupKey returns the key of a job's run group.
func RunGroupKey(job, group string) string { return PrefixRunGroup + job + "/" + hashGroupName(group) }

// UnrepairedKey returns the key of an unrepaired run. Without an ID, it is the prefix of all keys of that group.
func UnrepairedKey(job, group, id string) string {
	return PrefixUnrepaired + job + "/" + hashGroupName(group) + "/" + id
}

// hashGroupName turns a name, which may be any text, into one short segment of a key.
func hashGroupName(name string) string {
	sum := sha256.Sum256([]byte(name))
	return hex.EncodeToString(sum[:16])
}

// Unsuccessful returns how many runs of a group have failed or were cancelled. g may be nil.
func (g *RunGroup) Unsuccessful() int { return int(g.GetFailed() + g.GetCancelled()) }

// Unfinished returns how many runs of a group have not ended. g may be nil.
func (g *RunGroup) Unfinished() int {
	return int(g.GetTotal()) - int(g.GetSucceeded()) - g.Unsuccessful()
}

// HasSucceeded reports whether all runs of a group have succeeded.
func (g *RunGroup) HasSucceeded() bool { return g != nil && g.Succeeded == g.Total }

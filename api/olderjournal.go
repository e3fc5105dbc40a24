package api

import "fmt"

// Where a scheduler has seen a journal entry.
const (
	SeenInMemory  = "memory"
	SeenInHistory = "history"
)

// SeenEntry is the newest journal entry in a scheduler's memory or history.
type SeenEntry struct {
	Scheduler   string `json:"scheduler"`   // address of the scheduler
	In          string `json:"in"`          // memory or history
	Incarnation string `json:"incarnation"` // of the state
	Index       uint64 `json:"index"`       // of the entry
	// Random ID of the leadership that wrote the entry; absent if that release recorded none.
	Leadership string `json:"leadership,omitempty"`
}

// OlderJournal says that the journal has lost entries, as when it returns from an older copy. No scheduler leads until
// an admin restores a backup or accepts the journal.
type OlderJournal struct {
	// Address of the scheduler that has won the election, and refuses to lead.
	Elected string `json:"elected"`
	// Incarnation of the journal's state; absent when the journal is empty.
	Incarnation string    `json:"incarnation,omitempty"`
	Index       uint64    `json:"index"`   // of the journal's last entry
	Missing     SeenEntry `json:"missing"` // the newest known entry that the journal lacks
}

// Describe says what is wrong with the journal.
func (o *OlderJournal) Describe() string {
	m := o.Missing
	has := fmt.Sprintf("it ends at entry %d", o.Index)
	switch {
	case o.Incarnation == "":
		has = "it is empty"
	case o.Index >= m.Index:
		has = "it was continued from an older copy"
	}
	return fmt.Sprintf(
		"the journal is older than the cluster's state: %s, and lacks entry %d, which is in the %s of %s",
		has, m.Index, m.In, m.Scheduler)
}

// Advise names the ways out.
func (o *OlderJournal) Advise() string {
	restore := "put the newer journal back, or restore a newer backup with `perigee state restore`"
	if o.Missing.In == SeenInMemory {
		restore = fmt.Sprintf("before you stop that scheduler, save its state with "+
			"`perigee state backup --api %s`, and restore that with `perigee state restore`", o.Missing.Scheduler)
	}
	if o.Incarnation == "" {
		return restore
	}
	return restore + "; or give up the newer state and its tasks with `perigee state accept`"
}

// Explain returns Describe and Advise as one text.
func (o *OlderJournal) Explain() string { return o.Describe() + ". What to do: " + o.Advise() }

// AcceptedJournal is the result of accepting an older journal.
type AcceptedJournal struct {
	Incarnation string `json:"incarnation"` // the new one, with which the state continues
	Index       uint64 `json:"index"`       // of the last entry that was kept
	// The facts that were kept of the newer state, such as pauses and revocations.
	Kept []string `json:"kept,omitempty"`
	// The harm that may follow from what was given up.
	Warnings []string `json:"warnings,omitempty"`
}

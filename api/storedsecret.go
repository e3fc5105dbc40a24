package api

import (
	"fmt"
	"time"
)

// StoredSecret is a secret in Perigee's own store, without its values, which users cannot read back.
type StoredSecret struct {
	// Name of the secret: team/name, or team/stage/name for one that only jobs of this stage use.
	Name     string          `json:"name"`
	Versions []SecretVersion `json:"versions"` // retained versions, the newest first
	Users    []SecretUser    `json:"users"`    // jobs that use the secret, by name
	// Names of the Git repositories whose settings use the secret.
	Repositories []string `json:"repositories,omitempty"`
	// Why this scheduler cannot read values of the secret; absent when it can.
	Problem string `json:"problem,omitempty"`
	// Operations that the caller may perform on the secret; only when a single one is read.
	Actions Actions `json:"actions,omitempty"`
}

// SecretVersion is one version of a stored secret.
type SecretVersion struct {
	Version uint32    `json:"version"` // number of the version, from 1
	Fields  []string  `json:"fields"`  // names of its fields
	Changed []string  `json:"changed"` // names of the fields that were set in this version
	By      string    `json:"by"`      // who created the version
	At      time.Time `json:"at"`      // when it was created
	// Number of the earlier version whose values it has; absent unless a rollback created it.
	Restores uint32 `json:"restores,omitempty"`
}

// SecretUser is a job that uses a stored secret.
type SecretUser struct {
	Job    string   `json:"job"`    // job, as team/stage/name
	Fields []string `json:"fields"` // names of the fields that the job uses
	// Versions that its running tasks have, the oldest first.
	Versions []uint32 `json:"versions"`
	// True when new versions are rolled out like a deploy, false when tasks get them at their next start.
	Deploys bool `json:"deploys,omitempty"`
	// Why the newest version is not deployed until somebody acts, for people.
	Waits string `json:"waits,omitempty"`
}

// SecretRequest creates a new version of a stored secret. Fields that it does not name stay as they are.
type SecretRequest struct {
	Fields map[string]string `json:"fields,omitempty"` // values of fields, as text
	Binary map[string]string `json:"binary,omitempty"` // values of fields that are not text, in base64
	Unset  []string          `json:"unset,omitempty"`  // names of fields to remove
	Only   bool              `json:"only,omitempty"`   // remove all fields that the request does not set
	Force  bool              `json:"force,omitempty"`  // remove fields even if jobs or repositories use them
}

// SecretRollbackRequest stores the values of an earlier version of a secret as a new version.
type SecretRollbackRequest struct {
	To    uint32 `json:"to,omitempty"`    // number of the version; by default the one before the newest
	Force bool   `json:"force,omitempty"` // remove fields that it lacks even if jobs or repositories use them
}

// WrittenSecret is the response to a SecretRequest or a SecretRollbackRequest.
type WrittenSecret struct {
	Name    string `json:"name"`    // name of the secret
	Version uint32 `json:"version"` // number of its newest version
	Changed bool   `json:"changed"` // false when the secret had these values before
	// After a rollback: number of the earlier version whose values the secret has.
	Restores uint32 `json:"restores,omitempty"`
	// Jobs that use the fields that were set, and when they get the new version.
	Users []SecretUser `json:"users,omitempty"`
}

// ResealedSecrets is the response to a request to re-encrypt all secrets with the first key.
type ResealedSecrets struct {
	Count int    `json:"count"` // how many values were encrypted with another key
	Key   string `json:"key"`   // ID of the key that now encrypts all values
}

// RollbackSecret is the version of a stored secret that a rollback uses.
type RollbackSecret struct {
	Name    string `json:"name"`           // name of the secret
	Version uint32 `json:"version"`        // number of the version
	Note    string `json:"note,omitempty"` // why it is this version, for people; absent if no other is in question
}

// String describes the version for people.
func (s RollbackSecret) String() string {
	text := fmt.Sprintf("version %d of secret %s", s.Version, s.Name)
	if s.Note != "" {
		text += " (" + s.Note + ")"
	}
	return text
}

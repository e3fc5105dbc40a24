package api

import "time"

// Paths of the OpenID Connect documents, below the issuer's URL and on each scheduler.
const (
	IssuerDiscoveryPath = "/.well-known/openid-configuration"
	IssuerKeysPath      = "/.well-known/jwks.json"
)

// Issuer is the issuer of tasks' identity tokens.
type Issuer struct {
	URL  string       `json:"url,omitempty"` // the iss claim of tokens; absent if workload identity is not configured
	Keys []SigningKey `json:"keys"`          // the keys that verifiers must know, oldest first
	// Why tasks cannot get tokens, or why verifiers may get the wrong keys; absent if all is well.
	Problem string `json:"problem,omitempty"`
	// Why the leader could not read the keys at the URL; absent if it could.
	Unreachable string `json:"unreachable,omitempty"`
}

// SigningKey is a key that signs identity tokens, without its private part.
type SigningKey struct {
	ID        string          `json:"id"`         // the kid in the headers of its tokens
	State     SigningKeyState `json:"state"`      // whether it signs
	CreatedAt time.Time       `json:"created_at"` // when it was created
	CreatedBy string          `json:"created_by"` // who created it
	// When a pending key starts to sign; absent until the issuer's URL serves it.
	ActivatesAt *time.Time `json:"activates_at,omitempty"`
	ExpiresAt   *time.Time `json:"expires_at,omitempty"` // when a retired key is removed
}

// SigningKeyState is the state of a signing key.
type SigningKeyState string

// The states of a signing key, in order.
const (
	SigningKeyPending SigningKeyState = "pending" // published, so that verifiers know it before it signs
	SigningKeyActive  SigningKeyState = "active"  // signs all new tokens
	SigningKeyRetired SigningKeyState = "retired" // published until its tokens have expired
)

// JobGrant is a role in Perigee's API for the live tasks of a job.
type JobGrant struct {
	Job       string    `json:"job"`              // job whose tasks have the role, as team/stage/name
	Role      string    `json:"role"`             // viewer, deployer or operator
	Team      string    `json:"team"`             // team in which they have it; * for all
	Stages    []string  `json:"stages,omitempty"` // stages in which they have it; absent for all
	CreatedAt time.Time `json:"created_at"`       // when it was granted
	CreatedBy string    `json:"created_by"`       // who granted it
	// Operations that the caller may perform on the grant.
	Actions Actions `json:"actions,omitempty"`
}

// JobGrantRequest grants a role to a job. It replaces the job's earlier grant in the same team.
type JobGrantRequest struct {
	Role   string   `json:"role"`             // viewer, deployer or operator
	Team   string   `json:"team"`             // team in which the job gets the role; * for all
	Stages []string `json:"stages,omitempty"` // stages in which it gets the role; by default all
	// Grant the role even if it exceeds that of the job's deployers, who can then use it.
	Force bool `json:"force,omitempty"`
}

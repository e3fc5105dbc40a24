package api

import "time"

// Token is a token that clients authenticate with, without its text.
type Token struct {
	ID          string     `json:"id"`                    // ID of the token, which is not secret
	Team        string     `json:"team"`                  // team that the token is for; * for all teams
	Role        string     `json:"role"`                  // what the token allows
	Stages      []string   `json:"stages,omitempty"`      // stages that the token is for; absent for all stages
	Description string     `json:"description,omitempty"` // what the token is for, for people
	State       string     `json:"state"`                 // whether the token can be used
	CreatedAt   time.Time  `json:"created_at"`            // when the token was created
	CreatedBy   string     `json:"created_by"`            // who created the token
	ExpiresAt   *time.Time `json:"expires_at,omitempty"`  // when the token expires; absent when it never does
	RevokedAt   *time.Time `json:"revoked_at,omitempty"`  // when the token was revoked
	RevokedBy   string     `json:"revoked_by,omitempty"`  // who revoked the token
	// When the token was last used with a leading scheduler, to the minute.
	LastUsedAt   *time.Time `json:"last_used_at,omitempty"`
	LastUsedFrom string     `json:"last_used_from,omitempty"` // address that the token was last used from
	// Operations that the caller may perform on the token now; only in lists.
	Actions Actions `json:"actions,omitempty"`
}

// The states of tokens.
const (
	TokenActive  = "active"
	TokenExpired = "expired"
	TokenRevoked = "revoked"
)

// TokenRequest is a request for a token.
type TokenRequest struct {
	Team         string    `json:"team"`                    // team that the token is for; * for all teams
	Role         string    `json:"role"`                    // what the token allows
	Stages       []string  `json:"stages,omitempty"`        // stages that the token is for; all stages by default
	Description  string    `json:"description,omitempty"`   // what the token is for, for people
	ExpiresIn    *Duration `json:"expires_in,omitempty"`    // how long the token is valid; a year by default
	NeverExpires bool      `json:"never_expires,omitempty"` // keep the token valid until it is revoked
}

// DefaultTokenLife is how long a token is valid by default.
const DefaultTokenLife = Duration(365 * 24 * time.Hour)

// InitRequest is a request for the first token.
type InitRequest struct {
	Code        string `json:"code"`                  // code that the leading scheduler has written to its log
	Description string `json:"description,omitempty"` // what the token is for, for people
}

// WrittenToken is the response to a write of a token: the token afterwards.
type WrittenToken struct {
	Token
	// The token itself, which clients send. Only the response to the request that created it has it, not even a replay
	// of that request.
	Text     string   `json:"text,omitempty"`
	Changed  bool     `json:"changed"`            // true when the write changed anything
	Warnings []string `json:"warnings,omitempty"` // settings that were accepted but may be mistakes
}

// Caller is the sender of a request, with their permissions.
type Caller struct {
	Name string `json:"name"` // name of the caller in events and in the audit log
	// ID of the token, or issuer and subject of an OpenID Connect token; absent when none is
	// needed.
	ID         string        `json:"id,omitempty"`
	Everything bool          `json:"everything,omitempty"` // true when everybody may do everything: access.mode is open
	Grants     []CallerGrant `json:"grants,omitempty"`     // roles of the caller
	From       string        `json:"from"`                 // address that the request came from
	// Claims that the roles are derived from; only with OpenID Connect.
	Claims []CallerClaim `json:"claims,omitempty"`
	// Stages of the cluster whose jobs are production.
	ProductionStages []string `json:"production_stages,omitzero"`
	// Operations that the caller may perform now, of those that need no existing object of a team.
	Actions Actions `json:"actions,omitempty"`
}

// CallerClaim is a claim of the caller's OpenID Connect token, such as the groups.
type CallerClaim struct {
	Name    string   `json:"name"`              // name of the claim, as configured
	Values  []string `json:"values,omitempty"`  // values that the issuer sent
	Problem string   `json:"problem,omitempty"` // why there are no values, for people
}

// CallerGrant is a role that a caller has.
type CallerGrant struct {
	Role   string   `json:"role"`             // role that the caller has
	Team   string   `json:"team"`             // team that the role is for; * for all teams
	Stages []string `json:"stages,omitempty"` // stages that the role is for; absent for all stages
}

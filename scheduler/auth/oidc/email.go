package oidc

import (
	"slices"
	"strings"
)

const (
	emailClaim    = "email"
	verifiedClaim = "email_verified"
	googleIssuer  = "https://accounts.google.com"
)

// emailProblem returns why the issuer does not vouch for a user's address, or "". Many issuers never send
// email_verified, since only their admins can set addresses.
func emailProblem(issuer string, c claims) string {
	if c[emailClaim] == nil {
		return ""
	}
	// Cognito and Apple send it as a string.
	verified := strings.ToLower(strings.Trim(string(c[verifiedClaim]), `"`))
	if !slices.Contains([]string{"", "null", "true"}, verified) {
		return "the issuer has not verified this address, so it counts for nothing: verify it there, and sign in again"
	}
	// Anyone can register a Google account under an address, and keep it after losing the mailbox.
	if issuer == googleIssuer && c["hd"] == nil && !isGmail(c) {
		return "this address belongs neither to Gmail nor to a Google Workspace, so it counts for nothing"
	}
	return ""
}

func isGmail(c claims) bool {
	address := strings.ToLower(strings.Join(c.stringValues(emailClaim), ""))
	return strings.HasSuffix(address, "@gmail.com") || strings.HasSuffix(address, "@googlemail.com")
}

// distrustedClaims returns the problem of each claim that rests on an unverified address. Some issuers repeat the
// address in other claims, such as preferred_username.
func (v *Verifier) distrustedClaims(c claims) map[string]string {
	problem := emailProblem(v.o.Issuer, c)
	if problem == "" {
		return nil
	}
	distrusted := map[string]string{}
	for _, name := range []string{v.o.Claim, v.o.TeamClaim, v.o.UserClaim} {
		isAddress := slices.EqualFunc(c.stringValues(name), c.stringValues(emailClaim), strings.EqualFold)
		if isAddress && name != "sub" { // only the issuer chooses the subject
			distrusted[name] = problem
		}
	}
	return distrusted
}

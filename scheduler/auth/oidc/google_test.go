package oidc

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEmailProblem_GoogleVouchesOnlyForItsOwnMailboxes(t *testing.T) {
	t.Parallel()
	for text, counts := range map[string]bool{
		`{"email": "ann@example.com", "email_verified": true}`:                      false,
		`{"email": "ann@example.com", "email_verified": true, "hd": "example.com"}`: true,
		`{"email": "ann@gmail.com", "email_verified": true}`:                        true,
	} {
		var c claims
		require.NoError(t, json.Unmarshal([]byte(text), &c))
		require.Equal(t, counts, emailProblem(googleIssuer, c) == "", text)
	}
}

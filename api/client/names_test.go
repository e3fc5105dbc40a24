package client

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A script's empty $STAGE must not select the secret that all stages share.
func TestSecretPath_RejectsEmptyParts(t *testing.T) {
	for _, name := range []string{"shop//database", "/database", "shop/", "shop/prod/"} {
		_, _, err := secretPath(name)
		require.ErrorContains(t, err, "is not the name of a secret", name)
	}
}

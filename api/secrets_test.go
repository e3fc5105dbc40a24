package api

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSecret_Source(t *testing.T) {
	t.Parallel()
	for from, want := range map[string]SecretSource{
		"database#password":               {StorePerigee, "database", "password"},
		"shop/database#password":          {StorePerigee, "database", "password"},
		"team/database#password":          {StorePerigee, "database", "password"},
		"vault:secret/data/shop/tls#key":  {StoreVault, "secret/data/shop/tls", "key"},
		"vault:/database/creds/shop/#a b": {StoreVault, "database/creds/shop", "a b"},
		"file:/etc/shop/tls#1.key":        {StoreFile, "/etc/shop/tls#1.key", ""},
	} {
		got, err := Secret{From: from}.Source("shop")
		require.NoError(t, err, from)
		require.Equal(t, want, got, from)
	}
	for from, want := range map[string]string{
		"hunter2":   "does not say which secret",
		"#password": "does not say which secret",
		"billing/database#password": "is a secret of the team billing: a job of shop can only use those " +
			"of its own team",
		"shop/prod/database#x": "has no name of a secret before the #",
		"database#pass word":   "has no field of a secret after the #",
		"vault:#key":           "is not a path in Vault",
		"vault:a/../b#key":     "is not a path in Vault",
		"file:tls.key":         "is not the absolute path of a file",
		"file:/etc/../root/x":  "is not the absolute path of a file",
	} {
		_, err := Secret{From: from}.Source("shop")
		require.ErrorContains(t, err, want, from)
	}
}

func TestSecrets_InASpec(t *testing.T) {
	t.Parallel()
	const job = `{"job":"shop/prod/api","kind":"service","command":"x","resources":{"cpus":1,"memory":"1GiB"},"env":{"A":"1"},"secrets":`
	s, err := DecodeSpec(
		[]byte(job +
			`{"DB_PASSWORD":"team/database#password","tls.key":{"from":"vault:secret/data/shop/tls#key","file":true,"mode":"0440"}}}`))
	require.NoError(t, err)
	require.Equal(t, Secret{From: "team/database#password"}, s.Secrets["DB_PASSWORD"])
	require.Equal(t, uint32(0o400), s.Secrets["DB_PASSWORD"].Permissions())
	require.Equal(t, uint32(0o440), s.Secrets["tls.key"].Permissions())
	for text, want := range map[string]string{
		`{"tls key":"a#b"}`:                             `"tls key" is not a variable name`,
		`{"PORT":"a#b"}`:                                "PORT is reserved",
		`{"A":"a#b"}`:                                   "A is in env, too",
		`{"../x":{"from":"a#b","file":true}}`:           `"../x" is not the name of a file`,
		`{"B":{"from":"a#b","mode":"0400"}}`:            "only a file has permissions",
		`{"B":{"from":"a#b","file":true,"mode":"rw"}}`:  `"rw" is not a mode`,
		`{"B":{"from":"file:/x","on_change":"deploy"}}`: "only knows when its own secrets change",
		`{"B":{"from":"a#b","on_change":"now"}}`:        "must be start or deploy",
		`{"B":{"file":true}}`:                           "secrets.B.from",
		`{"B":["a#b"]}`:                                 "wants a map with",
		`{"B":"a#b"},"sidecars":[{"name":"p","image":"x:1","args":["$$(B)","--key=$(B)"]}]`: "sidecars[0].args[1]: has the secret B",
		`{"B":{"value":"hunter2"}}`: "unknown field",
	} {
		_, err := DecodeSpec([]byte(job + text + `}`))
		require.ErrorContains(t, err, want, text)
	}
}

// Errors go to the logs of builds.
func TestSecrets_ErrorsRepeatNoPassword(t *testing.T) {
	t.Parallel()
	for _, password := range []string{
		"Tr0ub4dor", "Tr0ub4dor#3", "x#Tr0ub4dor&3", "Tr0ub4dor/x#3", "x/Tr0ub4dor#3", `Tr0ub4dor\n`,
		strings.Repeat("Tr0ub4dor", 200),
	} {
		_, err := DecodeSpec([]byte(`{"job":"shop/prod/api","kind":"service","command":"x","resources":{"cpus":1,"memory":"1GiB"},"secrets":{"B":"` + password + `"}}`))
		require.ErrorContains(t, err, "secrets.B.from")
		var invalid Invalid
		require.ErrorAs(t, err, &invalid)
		require.NotContains(t, fmt.Sprintf("%#v", invalid), "Tr0ub4dor")
	}
}

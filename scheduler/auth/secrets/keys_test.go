package secrets_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestKeys_OpenValuesInTheirPlace(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "secrets.key")
	_, err := secrets.AddKey(path)
	require.NoError(t, err)
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode())
	keys, err := secrets.Read(path)
	require.NoError(t, err)
	place, other := record.SealedKey("shop/database", "password", 1), record.SealedKey("shop/database", "password", 2)
	sealed, err := keys.Seal(place, []byte("correct-horse"))
	require.NoError(t, err)
	second, err := keys.Seal(place, []byte("correct-horse"))
	require.NoError(t, err)
	require.NotEqual(t, sealed.Value, second.Value, "equal values do not look equal")
	value, err := keys.Open(place, sealed)
	require.NoError(t, err)
	require.Equal(t, "correct-horse", string(value))
	_, err = keys.Open(other, sealed)
	require.ErrorContains(t, err, "belongs to another place")

	id, err := secrets.AddKey(path)
	require.NoError(t, err)
	more, err := secrets.Read(path)
	require.NoError(t, err)
	require.Equal(t, []string{id, keys.IDs()[0]}, more.IDs(), "the new key comes first")
	_, err = more.Open(place, sealed)
	require.NoError(t, err)
	sealed, err = more.Seal(place, []byte("correct-horse"))
	require.NoError(t, err)
	_, err = keys.Open(place, sealed)
	require.ErrorAs(t, err, new(*secrets.MissingKeyError))
}

func TestRead_FindsDamage(t *testing.T) {
	t.Parallel()
	line := secrets.NewKey()
	for text, wantText := range map[string]string{
		"":                                  "has no key",
		"# a comment\n\n":                   "has no key",
		"hunter2":                           "line 1 is not a key",
		line + "\n" + line[:len(line)-4]:    "line 2 is not a key",
		"00000000" + line[8:]:               "line 1 is not a key",
		strings.Replace(line, " ", "", 1):   "line 1 is not a key",
		"# ours\r\n" + line + "\r\nhunter2": "line 3 is not a key",
	} {
		path := filepath.Join(t.TempDir(), "secrets.key")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		_, err := secrets.Read(path)
		require.ErrorContains(t, err, wantText)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func TestAddKey_KeepsTheOwner(t *testing.T) {
	testenv.RequireMounts(t) // for root
	t.Parallel()
	const serviceUser = 4242
	path := filepath.Join(t.TempDir(), "secrets.key")
	require.NoError(t, os.WriteFile(path, []byte(secrets.NewKey()+"\n"), 0o600))
	require.NoError(t, os.Chown(path, serviceUser, serviceUser))
	_, err := secrets.AddKey(path)
	require.NoError(t, err)
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.EqualValues(t, serviceUser, info.Sys().(*syscall.Stat_t).Uid)
}

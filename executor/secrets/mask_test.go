package secrets

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMask(t *testing.T) {
	t.Parallel()
	s := &Secrets{values: map[string][]byte{"A": []byte("horse"), "B": []byte("correct-horse\n"),
		"key": []byte("BEGIN\nabcdefgh\nEND\n"), "short": []byte("no")},
		old: map[string][][]byte{"B": {[]byte("battery")}}}
	for text, want := range map[string]string{
		"":                             "",
		"a horse, no correct-horse":    "a ***, no ***",
		"battery, which was replaced":  "***, which was replaced",
		"a line of a file: abcdefgh":   "a line of a file: ***",
		"(step…): …rrect-horse is cut": "(step…): …*** is cut",
		"…defgh":                       "…***",
		"…h is its last character":     "…*** is its last character",
		"…o is no part of a secret":    "…o is no part of a secret",
	} {
		require.Equal(t, want, s.Mask(text))
	}
	name, offset := s.Find("no battery for a horse")
	require.Equal(t, "B", name, "by a value that was replaced")
	require.Equal(t, 3, offset)
	s.Zero()
	require.Equal(t, "horse", s.Mask("horse"))
	require.Equal(t, "horse", (*Secrets)(nil).Mask("horse"))
}

func TestMask_LimitsOldValues(t *testing.T) {
	s := &Secrets{values: map[string][]byte{}, old: map[string][][]byte{}}
	for i := range maxOldValues + 2 {
		require.NoError(t, s.store(map[string][]byte{"KEY": fmt.Appendf(nil, "password-%03d", i)}))
	}
	require.NotContains(t, s.Mask("password-000 password-002 password-101"), "password")
	require.Equal(t, "password-001", s.Mask("password-001"))
}

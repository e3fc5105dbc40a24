package contexts

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUpdate_ChangesNothingThatItCannotSave(t *testing.T) {
	// The name leaves room for the lock's, but not for a temporary file's. Root could write to any directory.
	s := Store{Path: filepath.Join(t.TempDir(), strings.Repeat("x", 249))}
	err := s.Update(t.Context(), func(*File) error {
		t.Error("a refresh token would have been spent")
		return nil
	})
	require.ErrorContains(t, err, "save the contexts")
	require.NotContains(t, err.Error(), ".lock")
}

package secrets

import (
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/executor/process"
)

// A name that is too long fails at the same step as a read-only tmpfs, even for root.
func TestNewDirectory_CannotWrite(t *testing.T) {
	_, err := newDirectory(Access{Owner: process.CurrentUser()}, strings.Repeat("x", 300))
	require.ErrorIs(t, err, syscall.ENAMETOOLONG)
}

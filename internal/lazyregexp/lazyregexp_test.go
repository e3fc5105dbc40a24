package lazyregexp

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNew(t *testing.T) {
	digits := New(`\d+`)
	require.Equal(t, "42", digits().FindString("a42"))
	require.Same(t, digits(), digits())
	require.Panics(t, func() { New(`(`) })
}

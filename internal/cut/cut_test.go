package cut

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCut_SplitsNoCharacter(t *testing.T) {
	t.Parallel()
	const text = "a😀ü" // 1, 4 and 2 bytes
	heads := []string{"", "a", "a", "a", "a", "a😀", "a😀", text, text}
	tails := []string{"", "", "ü", "ü", "ü", "ü", "😀ü", text, text}
	for n := range heads {
		require.Equal(t, heads[n], Head(text, n), n)
		require.Equal(t, tails[n], Tail(text, n), n)
	}
	require.Equal(t, "a…", Ellipsis(text, 3))
	require.Equal(t, text, Ellipsis(text, len(text)))
	require.Equal(t, []byte("a\xff"), WholeRunes([]byte("a\xff")), "an invalid byte is not incomplete")
}

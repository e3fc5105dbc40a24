package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShownErrors_NeverPointAtAnotherError(t *testing.T) {
	t.Parallel()
	shown := &shownErrors{}
	shown.add("no disk")
	var rows []string
	for _, text := range []string{"no disk", "no host", "no host", "no port", "no host"} {
		rows = append(rows, shown.once(text))
	}
	require.Equal(t, []string{seeAbove, "no host", seeAbove, "no port", "no host"}, rows)
}

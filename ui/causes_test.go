package ui

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCauses_NeverPointAtAnotherCause(t *testing.T) {
	t.Parallel()
	c := &causes{}
	c.add("exited with status 4")
	var folded []bool
	for _, status := range []string{"4", "2", "2", "3", "2"} {
		folded = append(folded, strings.Contains(string(c.Once("exited with status "+status)), "See above"))
	}
	require.Equal(t, []bool{true, false, true, false, false}, folded)
}

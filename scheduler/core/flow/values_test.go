package flow

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestList(t *testing.T) {
	t.Parallel()
	for value, want := range map[string][]string{
		`a.csv`:                      {"a.csv"},
		`[a.csv]`:                    {"[a.csv]"},
		`[]`:                         {},
		` [ "a b" , "\u00e4" , "" ]`: {"a b", "ä", ""},
		`[9007199254740993, 1.10]`:   {"9007199254740993", "1.10"},
		`[{"b":"<","a":1},null,[1]]`: {`{"b":"<","a":1}`, "null", "[1]"},
	} {
		require.Equal(t, want, List(value), value)
	}
}

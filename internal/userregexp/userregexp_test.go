package userregexp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCompile_MatchesTheWholeText(t *testing.T) {
	for pattern, text := range map[string]string{`a|ab`: "ab", `\Qa.)`: "a.)", `(?mi)A$`: "a", ``: "", `a+?`: "aa"} {
		r, err := Compile(pattern, 10)
		require.NoError(t, err)
		require.True(t, r.Match(text), pattern)
		require.False(t, r.Match(text+"\n") || r.Match("\n"+text), pattern)
	}
	_, err := Compile(`a)|(b`, 10)
	require.ErrorContains(t, err, "unexpected )")
}

func TestCompile_CountsRepetitionsWrittenOut(t *testing.T) {
	for pattern, size := range map[string]int{`a{501}`: 501, `(?:ab){2,500}`: 1000, `(a{30}){30}`: 930, `\S+`: 2} {
		r, err := Compile(pattern, size)
		require.NoError(t, err)
		_, err = Compile(pattern, size-1)
		require.Equal(t, SizeError{size - 1}, err)
		again, _ := Compile(pattern, size)
		require.Same(t, r, again)
	}
}

func TestCompile_StatesTheLimitOfRepetitions(t *testing.T) {
	_, err := Compile(`a{1000}`, MaxTotal)
	require.NoError(t, err)
	for _, pattern := range []string{`a{1001}`, `(a{40}){40}`, `a{2,1}`} {
		_, err := Compile(pattern, MaxTotal)
		require.ErrorContains(t, err, "the lower count comes first, and the limit is 1000")
	}
}

func TestBudget_CountsEachExpressionOnce(t *testing.T) {
	var b Budget
	for i := range 1000 {
		_, err := b.Compile(fmt.Sprintf("%03da{996}", i%(MaxTotal/1000)), 1000)
		require.NoError(t, err)
	}
	_, err := b.Compile("a", 1000)
	require.ErrorIs(t, err, ErrTotal)
}

func TestBudget_ChargesBeforeParsing(t *testing.T) {
	for part, n := range map[string]int{`\pL`: 1000, `B-\x{1e942}`: 16, "B-\U0001e942": 16, "a": MaxTotal} {
		_, err := new(Budget).Compile("(?i)["+part+"]", 1)
		require.NoError(t, err)
		_, err = new(Budget).Compile("(?i)["+strings.Repeat(part, n), 1)
		require.ErrorIs(t, err, ErrTotal, "and not the missing bracket after %s", part)
	}
}

func TestBudget_ChargesForSlowMatching(t *testing.T) {
	for pattern, allowed := range map[string]int{
		`(?:.*){300}`: 6, `(?:.{0,30}){30}`: 12, `[a-z]{1,63}-\d+\..*`: 1000,
	} {
		var b Budget
		n := 0
		for ; n < 1000; n++ {
			if _, err := b.Compile(fmt.Sprint(pattern, n), 1000); err != nil {
				require.ErrorIs(t, err, ErrTotal)
				break
			}
		}
		require.Equal(t, allowed, n, pattern)
	}
}

func TestMatch_CachesTheResultsOfSlowExpressions(t *testing.T) {
	r, err := Compile(`(?:\d*){20}7`, 1000)
	require.NoError(t, err)
	clear(r.results.matches)
	for i := range maxResults + 10 {
		require.Equal(t, i%10 == 7, r.Match(fmt.Sprint(i)))
	}
	require.Len(t, r.results.matches, 10)
	require.True(t, r.results.get(fmt.Sprint(maxResults+7), nil))
}

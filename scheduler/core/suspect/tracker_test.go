package suspect

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// play observes outcomes such as "xa-": job x has failed on agent a. A capital is the job's next version.
func play(t *Tracker, at int64, script string) {
	for word := range strings.FieldsSeq(script) {
		work := Work{Job: strings.ToLower(word[:1]), Version: uint32(word[0])}
		t.Observe(Outcome{Work: work, Agent: word[1:2], At: at, Failed: word[2] == '-'})
	}
}

func condemned(t *Tracker, now int64) (agents string) {
	for _, v := range t.Review(now, nil) {
		agents += v.Agent
	}
	return agents
}

var twoJobsFail = strings.Repeat("xa- ya- xb+ yc+ ", 4)

func TestReview(t *testing.T) {
	times := strings.Repeat
	for name, c := range map[string]struct{ script, want string }{
		"two jobs fail only there":     {twoJobsFail, "a"},
		"three services fail once":     {"xa- ya- za- " + times("xb+ yb+ zc+ ", 3), "a"},
		"half of the tasks fail":       {times("xa- ya+ ya- xa+ xb+ yb+ xc+ yc+ xd+ yd+ ", 8), "a"},
		"one job floods it":            {twoJobsFail + times("xa- ", 500) + "xb+", "a"},
		"two flakes":                   {"xa- ya- xb+ yb+", ""},
		"one job":                      {times("xa- xb+ ", 50), ""},
		"one job, and a flake":         {times("xa- xb+ ", 50) + "ya- yb+", ""},
		"bad jobs that run only there": {times("xa- ya- za- wb+ ", 50), ""},
		"bad jobs everywhere":          {times("xa- ya- xb- yb- ", 50), ""},
		"fixed versions run elsewhere": {times("xa- ya- ", 9) + times("Xb+ Yb+ ", 9), ""},
		"their database has just gone": {times("xb+ yb+ ", 9) + times("xa- ya- ", 9), ""},
		"it works again":               {twoJobsFail + times("xa+ ", successesToRecover), ""},
	} {
		tracker := NewTracker()
		play(tracker, 1, c.script)
		require.Equal(t, c.want, condemned(tracker, 1), name)
	}
}

func TestReview_ForgetsAfterAnHour(t *testing.T) {
	tracker := NewTracker()
	play(tracker, 1, twoJobsFail)
	require.Empty(t, condemned(tracker, 1+window))
	play(tracker, 1+window, "xb+")
	require.Zero(t, len(tracker.agents)+len(tracker.works))
}

func TestSettle_LastsUntilTheNextFailure(t *testing.T) {
	tracker := NewTracker()
	play(tracker, 1, twoJobsFail)
	tracker.Settle("a")
	require.Empty(t, condemned(tracker, 1))
	play(tracker, 1, "xa-")
	require.Equal(t, "a", condemned(tracker, 1))
}

func TestReview_FlakyJobsCondemnNobody(t *testing.T) {
	for seed := range uint64(60) {
		rng, tracker := rand.New(rand.NewPCG(seed, 0)), NewTracker()
		agents, rate := []int{2, 3, 20}[seed%3], []float64{0.02, 0.1, 0.3, 0.5, 0.9}[seed%5]
		for i := range 500 {
			packed := min(rng.IntN(agents), rng.IntN(agents))
			tracker.Observe(Outcome{Work: Work{Job: fmt.Sprint(rng.IntN(4))}, Agent: fmt.Sprint(packed), At: 1,
				Failed: rng.Float64() < rate})
			if i%10 == 0 {
				require.Empty(t, condemned(tracker, 1), "seed %d", seed)
			}
		}
	}
}

func TestTracker_IsBounded(t *testing.T) {
	tracker := NewTracker()
	for i := range 2 * maxWorks {
		tracker.Observe(Outcome{Work: Work{Job: fmt.Sprint(i)}, Agent: fmt.Sprint(i), At: int64(i), Failed: true})
	}
	require.LessOrEqual(t, len(tracker.agents), maxAgents)
	require.LessOrEqual(t, len(tracker.works), maxWorks)
}

func TestReview_CountsFailuresOfOneOutageOnce(t *testing.T) {
	const failedAt, failures = 100_000, 6
	for name, c := range map[string]struct {
		apart, retryAfter int64 // between the failures, and until each one's Work starts elsewhere, in ms
		isLocal           bool
		want              string
	}{
		"a brief outage":                  {apart: 300, retryAfter: 10_000},
		"a long outage, and late retries": {apart: 20_000, retryAfter: 200_000},
		"it works elsewhere at that time": {apart: 300, retryAfter: -1000, want: "a"},
		"it works elsewhere in between":   {apart: 20_000, retryAfter: 10_000, want: "a"},
		"the disk is full":                {apart: 300, retryAfter: 10_000, isLocal: true, want: "a"},
	} {
		var all []Outcome
		for i := range int64(failures) {
			work, at := Work{Job: fmt.Sprint(i % 3)}, failedAt+i*c.apart
			all = append(all, Outcome{Work: work, Agent: "a", At: at, Failed: true, IsLocal: c.isLocal},
				Outcome{Work: work, Agent: "b", Since: at + c.retryAfter, At: at + c.retryAfter + 5000})
		}
		slices.SortFunc(all, func(a, b Outcome) int { return cmp.Compare(a.At, b.At) })
		tracker := NewTracker()
		for _, o := range all {
			tracker.Observe(o)
		}
		require.Equal(t, c.want, condemned(tracker, all[len(all)-1].At), name)
	}
}

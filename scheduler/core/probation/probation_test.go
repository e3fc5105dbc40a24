package probation

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestVerdict(t *testing.T) {
	for name, c := range map[string]struct {
		failures   []int // in the last report of the startup, and in each later one
		recovered  bool
		elapsed    time.Duration
		restartMin time.Duration
		want       Verdict
	}{
		"never crashed":              {failures: []int{0}, want: Pass},
		"down since the startup":     {failures: []int{6}, elapsed: time.Minute, want: Wait},
		"recovered from the startup": {failures: []int{6, 6}, recovered: true, want: Pass},
		"two more crashes":           {failures: []int{3, 4, 5}, elapsed: time.Minute, want: Wait},
		"three more crashes":         {failures: []int{3, 4, 5, 6}, elapsed: time.Minute, want: Fail},
		"three in one report":        {failures: []int{0, 3}, elapsed: time.Minute, want: Fail},
		"a brief burst":              {failures: []int{0, 20}, elapsed: 2 * time.Second, want: Wait},
		"status 0 at last":           {failures: []int{0, 2, 0}, elapsed: time.Minute, want: Pass},
		"status 0 in between":        {failures: []int{0, 2, 0, 2}, elapsed: time.Minute, want: Wait},
		"hourly, failed once":        {failures: []int{1}, restartMin: time.Hour, want: Pass},
		"hourly, always fails":       {failures: []int{1, 4}, elapsed: time.Hour, restartMin: time.Hour, want: Fail},
	} {
		s := Sidecar{Elapsed: c.elapsed, Process: api.Process{Failures: c.failures[0]}}
		s.Spec.Restart = &api.Restart{Min: api.Duration(c.restartMin)}
		for _, failures := range c.failures[1:] {
			next := api.Process{Failures: failures, Recovered: c.recovered}
			s.Crashes = CountCrashes(s.Crashes, s.Process, next)
			s.Process = next
		}
		require.Equal(t, c.want, s.Verdict(), name)
	}
}

func TestJudged(t *testing.T) {
	spec := api.Spec{
		Kind:     api.KindService,
		Update:   &api.Update{IgnoreSidecars: []string{"logs"}},
		Sidecars: []api.Sidecar{{Name: "proxy"}, {Name: "logs"}, {Name: "warm", OnExit: api.ExitLeaves}},
	}.WithDefaults()
	require.Equal(t, spec.Sidecars[:1], Judged(&spec))
}

func TestIsFailing(t *testing.T) {
	for p, want := range map[api.Process]bool{
		{State: api.ProcessRunning}:                                false,
		{State: api.ProcessRunning, Failures: 4}:                   true,
		{State: api.ProcessRunning, Failures: 4, Recovered: true}:  false,
		{State: api.ProcessRestarting, ExitCode: new(0)}:           false,
		{State: api.ProcessRunning, Restarts: 9, ExitCode: new(1)}: false,
		{State: api.ProcessRestarting, ExitCode: new(1)}:           true,
	} {
		require.Equal(t, want, IsFailing(p), "%+v", p)
	}
}

func TestIsExcused(t *testing.T) {
	for name, c := range map[string]struct {
		failing []uint32
		total   int
		want    bool
	}{
		"nowhere":              {nil, 0, false},
		"in the same instance": {[]uint32{1}, 500, true},
		"in another of three":  {[]uint32{2}, 3, false},
		"in half":              {[]uint32{2, 3}, 4, true},
		"in many":              {make([]uint32, Widespread), 5000, true},
	} {
		require.Equal(t, c.want, IsExcused(1, c.failing, c.total), name)
	}
}

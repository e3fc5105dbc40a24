package ui

import (
	"cmp"

	"github.com/perigee-sched/perigee/api"
)

func (s *Server) addPoolPages() {
	s.addPage("/ui/pools", "pools", func(v *visit) (string, any, error) {
		all, err := readAll(func(string, int) (*api.Page[api.Pool], error) { return v.Pools(v.ctx()) })
		return "Pools", all, err
	})
}

// unlistedHolders returns how many holders of a pool the API has left out.
func unlistedHolders(p api.Pool) int { return p.Used - len(*cmp.Or(p.Holders, new([]api.PoolHolder))) }

package ui

func (s *Server) addClusterPages() {
	s.addAgentPages()
	s.addPage("/ui/schedulers", "schedulers", func(v *visit) (string, any, error) {
		all, err := v.Schedulers(v.ctx())
		return "Schedulers", all, err
	})
}

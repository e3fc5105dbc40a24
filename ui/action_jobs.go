package ui

func (s *Server) addJobsActions() {
	s.addActions(jobRoute, jobActions()...)
	s.addActions("/ui/jobs", bulkJobActions()...)
}

package ui

func (s *Server) addWorkflowsActions() {
	s.addActions(jobRoute, rerunAction(), backfillAction())
	s.addActions(workflowTaskRoute, markSucceededAction())
}

# Alerts about Perigee and its jobs. docs/operators/incidents.md says what to do about each one, and runbook_url links
# there. To link to the manual that your schedulers serve, change the address in all of them at once:
#
#   sed -i 's|https://github.com/perigee-sched/perigee/blob/main/docs|https://perigee.example.com/docs|' perigee.rules.yml
groups:
  - name: perigee
    rules:
      - alert: PerigeeNobodyLeads
        expr: (sum(perigee_leads) or vector(0)) != 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} schedulers lead: no task is started or replaced"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeenobodyleads
      - alert: PerigeeNotWritable
        expr: perigee_writable == 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "the leader {{ $labels.instance }} cannot write its journal"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeenotwritable
      - alert: PerigeeWithoutMesos
        expr: sum(perigee_mesos_subscribed) == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "no connection to Mesos: no task starts"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeewithoutmesos
      - alert: PerigeeMesosSlow
        expr: max(quantile_over_time(0.5, perigee_mesos_response_seconds[10m])) > 2
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "the Mesos master takes {{ $value }} s to respond: tasks start and stop late"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeemesosslow
      - alert: PerigeeAgentsLost
        expr: max(perigee_agents) < 0.8 * max(max_over_time(perigee_agents[15m]))
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} agents are left: more than a fifth has gone within 15 minutes"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeeagentslost
      - alert: PerigeeAgentSuspect
        expr: max(max_over_time(perigee_suspect_agents[10m])) > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} agents may be broken: several jobs fail there far more often than elsewhere"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeeagentsuspect
      - alert: PerigeeRolesRefused
        expr: max(perigee_refused_roles) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Mesos refuses {{ $value }} roles: the tasks of their jobs stay pending"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeerolesrefused
      - alert: PerigeeSchedulerDown
        expr: up{job="perigee"} == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "the scheduler {{ $labels.instance }} does not answer"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeeschedulerdown
      - alert: PerigeeSchedulerCutOff
        expr: perigee_knows_leader == 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "the scheduler {{ $labels.instance }} knows no leader: it refuses writes"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeeschedulercutoff
      - alert: PerigeeLeaderChanges
        expr: max(changes(perigee_epoch[1h])) > 3
        labels: {severity: ticket}
        annotations:
          summary: "the leader has changed {{ $value }} times in an hour"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeeleaderchanges
      - alert: PerigeeClockSkew
        expr: abs(perigee_clock_skew_seconds) > 5
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "the clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off: crons may run early or late"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeeclockskew
      - alert: PerigeeCertificateExpires
        expr: perigee_api_certificate_expires_timestamp_seconds - time() < 7 * 86400
        labels: {severity: ticket}
        annotations:
          summary: "the certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeecertificateexpires
      - alert: PerigeeHistoryDown
        expr: perigee_history_up == 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot write finished tasks and runs to its history"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeehistorydown
      - alert: PerigeeHistoryBehind
        expr: perigee_history_lag_seconds > 300
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "the history of {{ $labels.instance }} is {{ $value | humanizeDuration }} behind"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeehistorybehind
      - alert: PerigeeHistoryIncomplete
        expr: increase(perigee_history_lost_events[1h]) > 0 or increase(perigee_finished_unrecorded[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "the history of {{ $labels.instance }} lacks entries of the last hour"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeehistoryincomplete
      - alert: PerigeeFirehoseBehind
        expr: perigee_firehose_lag_seconds > 300
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "the firehose of events is {{ $value | humanizeDuration }} behind"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeefirehosebehind
      - alert: PerigeeFirehoseIncomplete
        expr: increase(perigee_firehose_expired_entries_total[1h]) > 0 or increase(perigee_firehose_refused_events_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "events of the last hour are missing at the firehose's destination"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeefirehoseincomplete
      - alert: PerigeeWebhooksFailing
        expr: max(perigee_webhooks_failing) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "deliveries to {{ $value }} webhooks are failing"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeewebhooksfailing
      - alert: PerigeeServerSetsOutdated
        expr: perigee_announce_waiting_changes > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} instances are still to be added to ServerSets or removed"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeeserversetsoutdated
      - alert: PerigeeLoadBalancerFails
        expr: max(increase(perigee_events_total{type="job.balancer_failed"}[15m])) > 2
        labels: {severity: ticket}
        annotations:
          summary: "the load balancer does not confirm changes"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeeloadbalancerfails
      - alert: PerigeeQuarantine
        expr: max(perigee_quarantined) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} jobs, deploy groups or repositories are quarantined: nothing starts for them"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeequarantine
      - alert: PerigeeCoreFails
        expr: increase(perigee_core_failures_total[30m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} met a bug in Perigee, and discarded a step: please report it"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeecorefails
      - alert: PerigeeJobCutOff
        expr: perigee_loops_cut > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} met a bug in Perigee, and handles a job only once a second: please report it"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#perigeejobcutoff

  # The labels are team, stage, job and reason. If more than 1,000 jobs have the same reason, the rest share one alert.
  - name: perigee-jobs
    rules:
      - alert: ServiceDown
        expr: perigee_job_trouble{reason="down"} > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.job `further jobs` }}: no instance is ready"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#servicedown
      - alert: ServiceLacksInstances
        expr: perigee_job_trouble{reason="below_wanted"} > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.job `further jobs` }}: {{ $value }} of its instances are not ready"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#servicelacksinstances
      - alert: ServiceRestarts
        expr: perigee_job_trouble{reason="recent_restarts"} > 5
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.job `further jobs` }}: instances have ended {{ $value | humanize }} times in 15 minutes"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#servicerestarts
      - alert: DeployFailed
        expr: perigee_job_trouble{reason="recent_deploy_failure"} > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.job `further jobs` }}: a deploy has failed or was rolled back"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#deployfailed
      - alert: TasksWait
        expr: perigee_job_trouble{reason="pending"} > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.job `further jobs` }}: {{ $value }} tasks wait"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#taskswait
      - alert: QueueGrows
        expr: max by (team) (perigee_queue_oldest_seconds{helped="yes"}) > 1800
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "tasks of {{ $labels.team }} have waited for {{ $value | humanizeDuration }}, and more machines would help"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#queuegrows
      # For an earlier alert, set schedule.succeed_within in the job: see ScheduleBehind.
      - alert: CronDoesNotSucceed
        expr: perigee_job_trouble{reason="no_recent_success"} > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.job `further jobs` }}: no run has succeeded for {{ $value | humanizeDuration }}"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#crondoesnotsucceed
      - alert: VolumeUnavailable
        expr: perigee_job_trouble{reason="volume_unavailable"} > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.job `further jobs` }}: an instance waits for its persistent volume"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#volumeunavailable
      - alert: VolumeAlmostFull
        expr: perigee_volume_used_bytes / (perigee_volume_used_bytes + perigee_volume_available_bytes) > 0.85
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.job }}: volume {{ $labels.volume }} is {{ $value | humanizePercentage }} full"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#volumealmostfull
      - alert: RunFailed
        expr: perigee_job_trouble{reason="run_failed"} > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.job `further jobs` }}: a run failed, and no later one has succeeded"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#runfailed
      - alert: TeardownFailed
        expr: perigee_job_trouble{reason="teardown_failed"} > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.job `further jobs` }}: a teardown failed, so resources may remain"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#teardownfailed
      # Builds fail in the course of normal work, so this leaves time for a fix.
      - alert: RunGroupFailed
        expr: perigee_job_trouble{reason="group_failed"} > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.job `further jobs` }}: a build or backfill has failed runs"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#rungroupfailed
      - alert: ScheduleBehind
        expr: perigee_job_trouble{reason=~"run_missed|run_blocked|run_late"} > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.job `further jobs` }}: a scheduled run was missed, is blocked or is late"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#schedulebehind
      # The series is absent while the sidecar runs between two crashes.
      - alert: SidecarFailing
        expr: max_over_time(perigee_job_trouble{reason="sidecar_failing"}[10m]) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.job `further jobs` }}: a sidecar is crash-looping or has failed"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#sidecarfailing
      - alert: SourceGone
        expr: perigee_job_trouble{reason="source_gone"} > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.job `further jobs` }}: an image or artifact is gone, so new tasks may not start"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#sourcegone
      - alert: IdentityFailing
        expr: perigee_identity_needs_attention > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot sign identity tokens, or the issuer's URL serves the wrong keys"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#identityfailing
      # Executors retry at least once a minute, and their tokens last another 45 minutes by default.
      - alert: IdentityTokensNotIssued
        expr: sum(rate(perigee_identity_requests_total{result!="issued"}[3m])) > 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "tasks cannot get or renew their identity tokens"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#identitytokensnotissued
      - alert: RepositoryFailing
        expr: perigee_repository_needs_attention > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "repository {{ $labels.repository }}: its newest commit is not what runs"
          runbook_url: https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#repositoryfailing

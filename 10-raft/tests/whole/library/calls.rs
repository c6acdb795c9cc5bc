//! What `execute` promises.

use super::*;
use std::assert_matches;
use tokio::task::JoinSet;
use tokio::time::timeout;

#[test]
fn deposits_execute_once_while_the_leader_stops() {
    const TASKS: usize = 150;
    const DEPOSITS_PER_TASK: usize = 10;
    run(async {
        let site = Site::new(3);
        let mut members = site.start_all().await;
        let leader = members.remove(leader_index(&members[0]).await);

        let mut tasks = JoinSet::new();
        for member in members.iter().cycle().take(TASKS) {
            let member = member.clone();
            let leader = leader.clone();
            tasks.spawn(async move {
                let mut balances = Vec::new();
                for _ in 0..DEPOSITS_PER_TASK {
                    let balance = deposit(&member, 1).await.unwrap();
                    if balance == TASKS as i64 {
                        leader.stop().await.unwrap();
                    }
                    balances.push(balance);
                }
                balances
            });
        }
        let mut balances = tasks.join_all().await.concat();

        balances.sort_unstable();
        assert_eq!(balances, Vec::from_iter(1..=(TASKS * DEPOSITS_PER_TASK) as i64));
        assert_eq!(balance(&members[0]).await, Ok(balances.len() as i64));
        assert_matches!(deposit(&leader, 1).await, Err(CallError::Stopped(_)));
    });
}

#[test]
fn reads_and_refused_commands_add_no_entry() {
    run(async {
        let site = Site::new(1);
        let member = site.start("m1").await;

        assert_eq!(balance(&member).await, Ok(0));
        for (command, reason) in [
            (Command::Note("x".repeat(20 << 20)), "the limit is 1048576"),
            (Command::Note("\0".repeat(1 << 19)), "too large as JSON"),
            (Command::Limit(Some(None)), "decodes to a different value"),
        ] {
            assert!(!assert_error(member.execute(command).await, reason).may_have_executed());
        }
        member.stop().await.unwrap();

        let report = site.inspect("m1", &[]);
        let (_, position) = report.split_once("last entry (term ").unwrap();
        let (term, index) = position.trim_end_matches([')', '\n']).split_once(", index ").unwrap();
        assert_eq!(index, term, "expected only the no-op of each term: {report}");
    });
}

#[test]
fn oversized_response_reports_an_executed_write() {
    run(async {
        let site = Site::new(1);
        let member = site.start("m1").await;

        let result = member.execute(Command::Statement { bytes: 20 << 20 }).await;

        assert!(assert_error(result, "executed, but the response has").may_have_executed());
        assert_eq!(balance(&member).await, Ok(1));
    });
}

#[test]
fn calls_wait_for_a_majority_and_can_be_cancelled() {
    run(async {
        let site = Site::new(2);
        let first = site.start("m1").await;
        let mut cancelled = JoinSet::new();
        for member in vec![first.clone(); 200] {
            cancelled.spawn(async move { timeout(Duration::from_millis(10), deposit(&member, 100)).await });
        }
        assert!(cancelled.join_all().await.iter().all(Result::is_err));
        assert_eq!(first.leader(), None);

        let (result, _second) = tokio::join!(deposit(&first, 1), site.start("m2"));

        assert_eq!(result, Ok(1), "a call that was cancelled before it was sent has no effect");
    });
}

#[test]
fn write_in_flight_at_a_failure_is_unknown() {
    run(async {
        let site = Site::new(1);
        let member = site.start("m1").await;
        deposit(&member, 1).await.unwrap();

        let error = member.execute(Command::Double).await.unwrap_err();

        assert_matches!(error, CallError::Unknown(_), "{error}");
        assert!(!assert_error(deposit(&member, 1).await, "a planted bug").may_have_executed());
    });
}

/// Advancing the clock stands for a member that is too slow for its callers.
#[test]
fn overload_refuses_the_waiting_calls() {
    run(async {
        let site = Site::new(1);
        let member = site.start("m1").await;
        balance(&member).await.unwrap();
        let mut tasks = JoinSet::new();
        for member in vec![member.clone(); 5_000] {
            tasks.spawn(async move { balance(&member).await });
        }

        tasks.join_next().await;
        tokio::time::pause();
        tokio::time::advance(Duration::from_secs(6)).await;
        tokio::time::resume();
        let results = tasks.join_all().await;

        let refused = results.into_iter().find(Result::is_err).expect("a call is refused");
        assert!(!assert_error(refused, "overloaded").may_have_executed());
        assert_eq!(deposit(&member, 1).await, Ok(1));
    });
}

#[test]
fn runtime_that_is_dropped_under_load_causes_no_panic() {
    let scenario = async {
        for _ in 0..simnet::test_kit::size(10, 100) {
            let site = Site::new(1);
            let mut settings = site.settings("m1");
            settings.election_timeout = Duration::from_millis(100);
            let runtime = tokio::runtime::Runtime::new().unwrap();
            let member = runtime.spawn(Handle::start(settings)).await.unwrap().unwrap();
            for member in vec![member.clone(); 16] {
                runtime.spawn(async move { while deposit(&member, 1).await.is_ok() {} });
            }
            wait_until(async || balance(&member).await.unwrap() > 50).await;

            tokio::task::spawn_blocking(|| drop(runtime)).await.unwrap();

            assert_matches!(balance(&member).await, Err(CallError::Stopped(_)));
        }
    };
    check_stderr(scenario, |stderr| assert!(!stderr.contains("panicked"), "{stderr}"));
}

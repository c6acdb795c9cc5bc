//! Growing a cluster from one member to three.

use super::*;
use tokio::time::timeout;

const ELECTION_TIMEOUT: Duration = Duration::from_millis(200);

/// Starts the member `name` with the first `listed` members of the site's list.
async fn start(site: &Site, name: &str, listed: usize, initial_members: u32) -> Handle {
    let mut settings = site.settings(name);
    settings.members = Vec::from_iter(site.members.split(',').take(listed)).join(",");
    settings.initial_members = Some(initial_members);
    settings.election_timeout = ELECTION_TIMEOUT;
    Handle::start(settings).await.unwrap()
}

/// Starts m2 and m3 as initial members beside m1, which has data, and then follows the advice of their warning.
fn grow_after_a_mistake(listed_by_m1: usize) {
    let scenario = async {
        let site = Site { initial_members: 1, ..Site::new(3) };
        let alone = start(&site, "m1", 1, site.initial_members).await;
        deposit(&alone, 1000).await.unwrap();
        alone.stop().await.unwrap();
        let m1 = start(&site, "m1", listed_by_m1, site.initial_members).await;

        let m2 = start_as_one_of_three(&site, "m2").await;
        let m3 = start_as_one_of_three(&site, "m3").await;
        let at_m2 = timeout(30 * ELECTION_TIMEOUT, deposit(&m2, 3)).await;
        assert!(at_m2.is_err(), "a second cluster has replied: {at_m2:?}");
        assert_eq!(balance(&m1).await, Ok(1000));

        stop_all(&[m3, m2, m1]).await;
        let [m1, m2, _m3] = [site.start("m1").await, site.start("m2").await, site.start("m3").await];
        m1.add_member("m2").await.unwrap();
        m1.add_member("m3").await.unwrap();
        m1.stop().await.unwrap();
        assert_eq!(balance(&m2).await, Ok(1000));
    };
    check_stderr(scenario, |stderr| {
        let reason = "m2 waits and starts no cluster, because m1 has not replied";
        assert_eq!(stderr.matches(reason).count(), 1, "{stderr}");
    });
}

async fn start_as_one_of_three(site: &Site, name: &str) -> Handle {
    let count = 3;
    start(site, name, count as usize, count).await
}

#[test]
fn new_members_wait_for_one_with_a_shorter_list() {
    grow_after_a_mistake(1);
}

#[test]
fn new_members_wait_for_one_with_other_initial_members() {
    grow_after_a_mistake(3);
}

#[test]
fn cluster_starts_once_its_last_initial_member_runs() {
    run(async {
        let site = Site::new(3);
        let m1 = start_as_one_of_three(&site, "m1").await;
        let _m2 = start_as_one_of_three(&site, "m2").await;
        assert!(timeout(15 * ELECTION_TIMEOUT, balance(&m1)).await.is_err());

        let _m3 = start_as_one_of_three(&site, "m3").await;

        assert_eq!(deposit(&m1, 1).await, Ok(1));
    });
}

#[test]
fn grown_cluster_survives_a_lost_disk_during_an_outage() {
    run(async {
        let site = Site::new(4);
        let start_member = async |name| start(&site, name, 4, 1).await;
        let alone = start(&site, "m1", 1, 1).await;
        deposit(&alone, 1000).await.unwrap();
        alone.stop().await.unwrap();

        let m1 = start_member("m1").await;
        let others = [start_member("m2").await, start_member("m3").await, start_member("m4").await];
        for name in ["m2", "m3", "m4"] {
            m1.add_member(name).await.unwrap();
        }
        others[0].remove_member("m1").await.unwrap();
        m1.stop().await.unwrap();
        deposit(&others[0], 1).await.unwrap();
        stop_all(&others).await;

        std::fs::remove_dir_all(site.settings("m2").data).unwrap();
        let m2 = start_member("m2").await;
        let in_outage = timeout(15 * ELECTION_TIMEOUT, deposit(&m2, 5)).await;
        assert!(!matches!(in_outage, Ok(Ok(_))), "a second cluster has replied: {in_outage:?}");

        let [m3, _m4] = [start_member("m3").await, start_member("m4").await];
        assert_eq!(balance(&m3).await, Ok(1001));
        wait_until(async || balance(&m2).await == Ok(1001)).await;
    });
}

//! Settings, cluster identity and membership changes.

use super::*;

type Mistake = fn(&mut Settings);

#[test]
fn wrong_settings_are_named() {
    let mistakes: [(Mistake, &str); 9] = [
        (|settings| settings.name = "ann".into(), "`name` must be in `members` (m1–m2)"),
        (|settings| settings.members = "127.0.0.1:1".into(), "`members` is invalid"),
        (|settings| settings.members = "ann=127.0.0.1:1".into(), "`members` lacks `m1`"),
        (|settings| settings.members = "m1=127.0.0.1:1,m2=127.0.0.1:1".into(), "twice"),
        (|settings| settings.initial_members = Some(0), "`initial_members` must be 1–2"),
        (|settings| settings.election_timeout = Duration::MAX, "`election_timeout`"),
        (|settings| settings.initial_members = Some(1), "the settings make them m1;"),
        (|settings| settings.service = "shop".into(), "of `10-raft library v1 ledger`"),
        (|settings| settings.name = "m2".into(), "belongs to m1, not to m2"),
    ];
    run(async {
        let site = Site::new(2);
        stop_all(&site.start_all().await).await;

        for (mistake, message) in mistakes {
            let mut settings = site.settings("m1");
            mistake(&mut settings);
            assert_error(Handle::start(settings).await, message);
        }
    });
}

#[test]
fn foreign_member_is_refused_and_stops() {
    run(async {
        let site = Site::new(3);
        let other = Site::new(3);
        let (members, others) = tokio::join!(site.start_all(), other.start_all());
        deposit(&members[0], 1000).await.unwrap();
        stop_all(&others).await;
        members[2].stop().await.unwrap();

        let mut foreign = [(); 3].map(|()| site.settings("m3"));
        foreign[0].data = other.settings("m3").data;
        foreign[1].service = "shop".into();
        foreign[1].data.set_file_name("shop");
        foreign[2].initial_members = Some(2);
        foreign[2].data.set_file_name("smaller");
        let reasons = ["its data directory", "it runs `10-raft library v1 ledger`", "its initial members"];
        for (settings, reason) in foreign.into_iter().zip(reasons) {
            let member = Handle::start(settings).await.unwrap();
            assert_error(member.stopped().await, &format!("m1 and m2 form another cluster (m1: {reason}"));
        }

        assert_eq!(balance(&members[0]).await, Ok(1000));
    });
}

#[test]
fn members_are_added_and_removed_by_name() {
    run(async {
        let site = Site { initial_members: 1, ..Site::new(3) };
        let [m1, m2, m3] = [site.start("m1").await, site.start("m2").await, site.start("m3").await];
        assert_error(deposit(&m2, 1).await, "not executed: m2 is not in the cluster's configuration");

        m1.add_member("m2").await.unwrap();
        m2.add_member("m3").await.unwrap();
        assert_eq!(deposit(&m3, 1).await, Ok(1));
        m3.remove_member("m3").await.unwrap();
        m1.remove_member("m1").await.unwrap();

        assert_eq!(deposit(&m2, 1).await, Ok(2));
        assert_error(balance(&m1).await, "m1 is not in the cluster's configuration");
        assert_error(m2.remove_member("m2").await, "the last voter");
    });
}

#[test]
fn absent_member_is_not_added() {
    run(async {
        let site = Site { initial_members: 1, ..Site::new(3) };
        let member = site.start("m1").await;
        let _spare = site.start("m2").await;

        assert_error(member.add_member("m4").await, "got `m4`");
        assert_error(member.add_member("m3").await, "not executed: no reply from m3");

        assert_eq!(deposit(&member, 1).await, Ok(1));
    });
}

#[test]
fn removal_that_would_lose_the_majority_is_refused() {
    run(async {
        let site = Site::new(3);
        let members = site.start_all().await;
        members[2].stop().await.unwrap();

        // One of the two leads, and the other follows.
        for member in &members[..2] {
            assert_error(member.remove_member("m1").await, "no reply from m3");
        }
    });
}

#[test]
fn directory_of_another_format_version_is_refused() {
    run(async {
        let site = Site::new(1);
        stop_all(&site.start_all().await).await;
        let record = site.settings("m1").data.join("cluster.json");
        let newer = std::fs::read_to_string(&record).unwrap().replace("library v1", "library v2");
        std::fs::write(record, newer).unwrap();

        assert_error(
            Handle::start(site.settings("m1")).await,
            "belongs to m1 of `10-raft library v2 ledger`",
        );
    });
}

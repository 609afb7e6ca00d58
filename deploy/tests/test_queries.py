"""The unmodified alert rules and dashboard queries, on simulated scrapes at realistic intervals."""

import json
import re

import pytest
from support import DEPLOY, run

RULES = DEPLOY / "prometheus/alerts.yml"
DASHBOARD = DEPLOY / "grafana/witan.json"
PANELS = {panel["title"]: panel["targets"] for panel in json.loads(DASHBOARD.read_text())["panels"]}
METRIC = r"\b(?:witan|process)_\w+"
# Simulated seconds.
STEP, FAULT, END = 5, 600, 1500

# A node maps each metric to a constant or a function of time.
BUSY = {
    "up": 1,
    "witan_ready": 1,
    "witan_voting": 1,
    "witan_height": lambda time: time + 1,
    "witan_sealed_height": lambda time: time,
    "witan_mempool_transactions": 5,
    "witan_view": 0,
    "witan_validators": 4,
    "witan_connected_validators": 4,
    "witan_quorum": 3,
}
FROZEN = BUSY | {"witan_height": 8, "witan_sealed_height": 7}
FOLLOWER = BUSY | {"witan_voting": "NaN", "witan_view": "NaN", "witan_connected_validators": 3}
PRIMARY = BUSY | {"witan_min_quorum": 1, "witan_validators": 3, "witan_quorum": 2, "witan_connected_validators": 2}
OLD_BACKUP = {name: value for name, value in PRIMARY.items() if name != "witan_min_quorum"}
NODE_METRICS = {"up", "witan_ready", "witan_voting", "process_start_time_seconds"}
RETIRED = BUSY | dict.fromkeys(BUSY.keys() - NODE_METRICS, "NaN")
DEAD = dict.fromkeys(BUSY, "stale") | {"up": 0}

# What a busy node turns into, and the alerts that this must raise.
SCENARIOS = {
    "busy": (BUSY, []),
    "idle": (FROZEN | {"witan_sealed_height": 8, "witan_mempool_transactions": 0}, []),
    "follower": (FOLLOWER, []),
    "follower over the budget": (FOLLOWER | {"witan_height": 8, "witan_sealed_height": 8}, []),
    "retired": (RETIRED, []),
    "state sync": (FROZEN | {"witan_state_sync_active": 1}, []),
    "one backup left": (PRIMARY, []),
    "no backup left": (PRIMARY | {"witan_quorum": 1, "witan_connected_validators": 1}, ["QuorumAtRisk"]),
    "bare quorum": (BUSY | {"witan_connected_validators": 3}, ["QuorumAtRisk"]),
    "stalled": (FROZEN, ["GroupStalled", "SealingStalled"]),
    "missed idle blocks": (BUSY | {"witan_missed_votes_total": lambda time: time // 60}, ["ValidatorMissesVotes"]),
    "crash loop": (BUSY | {"process_start_time_seconds": lambda time: time}, ["Restarting"]),
    "dead": (DEAD, ["NodeDown"]),
    "removed": (DEAD | {"up": "stale"}, ["NoTargets"]),
}


def steady(interval):
    """Returns scrape times that, as in a real server, differ from the evaluation times."""
    return set(range(STEP, END, interval))


SCRAPES = {
    "15s": steady(15),
    "1m": steady(60),
    "1m with jitter": {time + (-STEP if time % 180 else STEP) for time in range(0, END, 60)},
}


def scraped(node, times, instance="v0"):
    """Returns the series of a node that is busy until the fault."""

    def sample(name, time):
        value = (BUSY if time < FAULT else node).get(name, "_") if time in times else "_"
        return str(value(time) if callable(value) else value)

    def series(name):
        group = "" if name in NODE_METRICS else ',group="1"'
        bucket = ',le="+Inf"' if name.endswith("_bucket") else ""
        values = " ".join(sample(name, time) for time in range(0, END, STEP))
        return {"series": f'{name}{{job="witan",instance="{instance}"{group}{bucket}}}', "values": values}

    return [series(name) for name in node]


def expect(folder, series, expression, label, values):
    """Checks an expression's final value for each value of a label."""
    samples = [{"labels": f'{{{label}="{key}"}}', "value": value} for key, value in values.items()]
    check = {"expr": f"sum by ({label}) ({expression})", "eval_time": f"{END}s", "exp_samples": samples}
    test = {"interval": f"{STEP}s", "input_series": series, "promql_expr_test": [check]}
    (folder / "test.yml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [test]}))
    run("promtool", "test", "rules", folder / "test.yml")


def expanded(target):
    """Fills in Grafana's variables. Without a minimum step, it assumes a scrape every 15 seconds."""
    window = {None: "1m", "1m": "4m"}[target.get("interval")]
    return target["expr"].replace("$instance", ".+").replace("$__rate_interval", window)


@pytest.mark.parametrize("scrapes", SCRAPES)
@pytest.mark.parametrize("scenario", SCENARIOS)
def test_only_the_right_alerts_ever_fire_and_they_do_not_flap(tmp_path, scenario, scrapes):
    node, alerts = SCENARIOS[scenario]
    firing = 'ALERTS{alertstate="firing"}'
    recent_evaluations = f"count_over_time({firing}[270s]) or 0 * count_over_time({firing}[1h])"
    expected = {f"Witan{name}": 5 for name in alerts}
    expect(tmp_path, scraped(node, SCRAPES[scrapes]), recent_evaluations, "alertname", expected)


def test_rare_scrapes_are_not_mistaken_for_a_stall(tmp_path):
    expect(tmp_path, scraped(BUSY, steady(240)), 'count_over_time(ALERTS{alertstate="firing"}[1h])', "alertname", {})


def test_an_older_member_of_a_primary_backup_shard_raises_no_alert(tmp_path):
    series = scraped(PRIMARY, steady(60)) + scraped(OLD_BACKUP, steady(60), "v1")
    expect(tmp_path, series, "ALERTS", "alertname", {})


@pytest.mark.parametrize(
    ("title", "nodes", "label", "shown"),
    [
        ("Ready", [BUSY, BUSY | {"witan_ready": 0}, DEAD], "instance", {0: 1, 1: 0, 2: -1}),
        ("Voting", [BUSY, BUSY | {"witan_voting": 0}, DEAD, FOLLOWER], "instance", {0: 1, 1: 0, 2: -1}),
        ("Spare votes", [BUSY, FOLLOWER], "group", {1: 1}),
        ("Spare votes", [BUSY | {"witan_connected_validators": 3}, DEAD], "group", {1: 0}),
        ("Spare votes", [PRIMARY], "group", {1: 1}),
        ("Spare votes", [PRIMARY, OLD_BACKUP], "group", {1: 1}),
        ("Spare votes", [DEAD], "group", {}),
        ("Spare votes", [RETIRED], "group", {}),
    ],
)
def test_a_status_panel_shows_the_present(tmp_path, title, nodes, label, shown):
    (target,) = PANELS[title]
    series = [each for index, node in enumerate(nodes) for each in scraped(node, steady(60), index)]
    expect(tmp_path, series, expanded(target), label, shown)
    assert (target.get("instant"), target.get("range")) == (True, False), "a range keeps a dead node's last value"


@pytest.mark.parametrize("title", PANELS)
def test_a_panel_has_data_at_the_default_scrape_interval(tmp_path, title):
    for target in PANELS[title]:
        node = dict.fromkeys(re.findall(METRIC, target["expr"]), lambda time: time)
        expect(tmp_path, scraped(node, steady(60)), f"absent({expanded(target)})", "job", {})


def test_queries_use_only_documented_metrics():
    used = re.findall(r"\b(witan_\w+?)(?:_bucket|_count)?\b", RULES.read_text() + DASHBOARD.read_text())
    assert set(used) <= set(re.findall(METRIC, (DEPLOY.parent / "docs/monitoring.md").read_text()))

use super::*;

fn open(dir: &Path) -> PageFile {
    PageFile::open(dir, GroupId(1), Arc::new(|error| panic!("reported: {error}"))).unwrap()
}

fn read(pages: &PageFile, id: PageId) -> [u8; 300] {
    let mut page = [0; 300];
    pages.get(id, &mut page);
    page
}

#[test]
fn a_freed_extent_is_reused_and_its_neighbours_stay() {
    let dir = tempfile::tempdir().unwrap();
    let pages = open(dir.path());
    let [first, second, third] = [1, 2, 3].map(|byte| pages.put(&[byte; 300]));
    assert_eq!(read(&pages, second), [2; 300], "a queued page is readable");
    pages.sync().unwrap();
    pages.shared.read_ahead(second, 300);
    pages.free(second);
    let fourth = pages.put(&[4; 300]);
    assert_eq!(fourth.0[0], second.0[0]);
    pages.sync().unwrap();
    for (id, byte) in [(first, 1), (third, 3), (fourth, 4)] {
        assert_eq!(read(&pages, id), [byte; 300]);
    }
}

#[test]
fn pages_survive_suspension_and_activation() {
    let dir = tempfile::tempdir().unwrap();
    let (pages, mut ids) = (open(dir.path()), Vec::new());
    for change in [PageFile::suspend, |pages: &PageFile| pages.activate().unwrap()].repeat(2) {
        ids.extend((0..100).map(|byte| (pages.put(&[byte; 300]), byte)));
        change(&pages);
        pages.sync().unwrap();
        assert!(ids.iter().all(|(id, byte)| read(&pages, *id) == [*byte; 300]));
    }
}

#[test]
fn a_prefetched_page_is_not_read_from_the_file_again() {
    let dir = tempfile::tempdir().unwrap();
    let pages = open(dir.path());
    let id = pages.put(&[1; 300]);
    pages.sync().unwrap();
    pages.shared.perform(Job::Read(vec![(id, 300)]));
    pages.shared.file().unwrap().set_len(0).unwrap();
    assert_eq!(read(&pages, id), [1; 300]);
}

#[test]
#[should_panic(expected = "a page of the state tree differs from what was written")]
fn a_damaged_page_is_never_returned() {
    let dir = tempfile::tempdir().unwrap();
    let pages = open(dir.path());
    let id = pages.put(&[1; 300]);
    pages.sync().unwrap();
    pages.shared.file().unwrap().write_all_at(&[0], 99).unwrap();
    read(&pages, id);
}
